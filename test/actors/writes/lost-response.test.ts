/** Writes whose response is lost because a link closes or the leader changes. */

import { expect, test } from "bun:test";
import type { CommandResult } from "../../../src/model/command";
import { RequestError } from "../../../src/model/errors";
import { simulate } from "../../../src/simulation";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import { setCommand } from "../../store/kv/applied-log";
import { inspect } from "../../support/inspect";
import { clusterWithStalledDisks } from "../stalled-disks";

const TIMEOUT_MS = 5000;

test("a write fails with an unknown outcome as soon as the link for its response closes", () => {
  // The write reaches the leader but no quorum, so there is no response yet.
  const { cluster, follower, leader } = clusterWithStalledDisks("lost answer");

  const ends: (CommandResult | RequestError | string)[] = [];
  cluster.act(() =>
    follower.ask<CommandResult | RequestError>(
      (end) => ends.push(end),
      (actor, answer) =>
        inspect(actor).proposals.propose(setCommand("key", "value"), trusted(TIMEOUT_MS), answer),
    ),
  );
  cluster.run(50);
  expect(ends).toEqual([]);
  cluster.act(() => cluster.network.reset(leader.id, follower.id));
  cluster.run(50);
  const [end] = ends;
  expect(end instanceof RequestError && end.code).toBe("outcome_unknown");
});

test("a forwarded write gets its result although the link that carried it closes", () => {
  const sim = simulate({ seed: "overtaken", nodes: 3, streams: true });
  const leader = sim.leader();
  sim.run(200);
  const [follower] = sim.others(leader);
  const written = sim.set("key", "text", { on: follower });
  sim.until(() => inspect(leader).proposals.appendedCount === 1);
  sim.cluster.act(() => sim.cluster.network.reset(follower.id, leader.id));
  expect(written.wait()).toMatchObject({ kind: "set" });
});

/** Forwards a write to a leader that is partitioned before it can respond. */
function forwardedInVain(options: { readonly idempotencyKey?: string } = {}) {
  const sim = simulate({ seed: "deposed", nodes: 3, streams: true });
  const leader = sim.leader();
  sim.run(1000);
  const [follower] = sim.others(leader);
  if (follower === undefined) throw new Error("three nodes");
  // The leader has stored the write, but none of its messages arrive.
  sim.cut(leader, follower);
  for (const other of sim.others(leader, follower)) sim.cut(leader, other);
  const written = sim.set("key", "text", { on: follower, timeoutMs: 60_000, ...options });
  const next = sim.leader({ except: [leader] });
  sim.until(() => inspect(follower)?.raft.roleStatus.leaderId === next.id);
  return { sim, written };
}

test("a forwarded write fails with an unknown outcome as soon as the leader changes", () => {
  const { sim, written } = forwardedInVain();
  expect(written.isAnswered).toBe(false);
  sim.run(150);
  expect(written.error).toMatchObject({ code: "outcome_unknown", facts: { outcome: "unknown" } });
});

test("a forwarded write with an idempotency key is retried on the next leader", () => {
  const { sim, written } = forwardedInVain({ idempotencyKey: "once" });
  sim.run(300);
  expect(written.isAnswered).toBe(true);
  expect(written.wait()).toMatchObject({ kind: "set" });
});
