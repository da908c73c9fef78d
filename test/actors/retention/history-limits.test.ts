/** The leader automatically compacts history that exceeds its limits. */

import { expect, test } from "bun:test";
import { defaultLimits } from "../../../src/actors/limits";
import type { HistorySettings } from "../../../src/actors/retention/history-compactor";
import { textToKey } from "../../../src/model/key";
import { SimulatedCluster } from "../../../src/simulation/cluster/cluster";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import { toCommand } from "../../../src/simulation/cluster/write-call";
import { inspect } from "../../support/inspect";

const MINUTE_MS = 60_000;

function clusterWith(history: HistorySettings) {
  const limits = { ...defaultLimits, compareMs: MINUTE_MS };
  const cluster = new SimulatedCluster({ seed: "history", nodes: 1, history, limits });
  cluster.boot();
  cluster.run(2_000);
  const set = (text: string) => {
    const value = { kind: "text", text } as const;
    const command = { op: "set", key: textToKey("k"), value, condition: null } as const;
    cluster.act(() =>
      cluster.first.ask(
        () => {},
        (actor, answer) =>
          inspect(actor).proposals.propose(
            toCommand({ ...command, idempotencyKey: null }),
            trusted(2_000),
            answer,
          ),
      ),
    );
    cluster.run(10);
  };
  const projection = () => {
    const { running } = cluster.first;
    if (running === null) throw new Error("the node does not run");
    return running.projection;
  };
  return { cluster, set, projection };
}

test("history stays within its memory limit", () => {
  const { cluster, projection, set } = clusterWith({ historyBytes: 10_000, historyAgeMs: 0 });
  for (let at = 0; at < 50; at++) set("x".repeat(1_000));
  cluster.run(5_000);
  expect(projection().historyBytes).toBeWithin(5_000, 10_001);
  expect(projection().get(textToKey("k"), projection().compactedRevision)).toBeDefined();
});

test("history is retained for the configured age and compacted soon after", () => {
  const history = { historyBytes: 1_000_000, historyAgeMs: MINUTE_MS };
  const { cluster, projection, set } = clusterWith(history);
  for (const text of ["first", "second", "third"]) set(text);
  cluster.run(MINUTE_MS - 1_000);
  expect(Number(projection().compactedRevision)).toBe(0);
  cluster.run(MINUTE_MS + 2_000);
  expect(Number(projection().compactedRevision)).toBe(3);
});
