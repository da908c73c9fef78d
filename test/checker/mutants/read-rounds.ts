/** Scripts for the latency of read rounds, and a bug that raises it. */

import { RequestQueue } from "../../../src/actors/requests/request-queue";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import { inspect } from "../../support/inspect";
import { PROMPT_READS } from "../check-names";
import { applyConditions, DEFAULT_TIMING } from "../conditions";
import { type Mutant, replace } from "./mutant";
import type { Script, Stage } from "./script";

/** The follower that confirmed the last round stalls. A read must not wait for a heartbeat. */
export const stalledFastestPeer: Script = {
  setup: { timing: { electionTimeoutMs: 500, heartbeatIntervalMs: 100 } },
  seedsMax: 1,
  play({ demand, kit }) {
    const leader = kit.leader();
    kit.run(1000);
    for (let reads = 0; reads < 4; reads++) {
      const [fastest] = inspect(leader)?.context.leadership?.fastestPeers ?? [];
      if (fastest === undefined) throw new Error("no peer has confirmed a round");
      kit.pause(fastest);
      const read = kit.get("key", { on: leader });
      demand(PROMPT_READS, () => read.isAnswered && !read.error, 15);
      kit.resume(fastest);
      kit.run(10);
    }
  },
};

/** A single read reaches a new leader before its first entry is committed. */
export const readBeforeFirstCommit: Script = {
  seedsMax: 1,
  play({ demand, kit }) {
    for (const { disk } of kit.nodes) disk.syncMsMin = 5;
    kit.until(() => kit.cluster.leader() !== null);
    const read = kit.get("key", { on: kit.cluster.leader() ?? kit.leader() });
    demand(PROMPT_READS, () => read.isAnswered && !read.error, 30);
  },
};

const ROUND_TRIP_MS = 80;

/** Sends reads to all nodes at random times. Returns the round trips of each on a follower. */
export function countRoundTrips({ kit }: Stage, pauseMsMean: number): number[] {
  const { cluster } = kit;
  const leader = kit.leader();
  const random = cluster.random.fork("reads");
  applyConditions(cluster, { fromMs: 0, roundTripMs: ROUND_TRIP_MS });
  kit.run(2000);
  const counts: number[] = [];
  for (let reads = 0; reads < 200; reads++) {
    const [node, startMs] = [random.pick(kit.nodes), kit.nowMs];
    const at = node === leader ? null : counts.push(Infinity) - 1;
    const settle = (end: unknown) => {
      if (at === null || end instanceof Error || typeof end === "string") return;
      counts[at] = (kit.nowMs - startMs) / ROUND_TRIP_MS;
    };
    cluster.act(() =>
      node.ask(settle, ({ handle }, answer) =>
        handle.execute({ kind: "catchUp" }, trusted(1000), answer),
      ),
    );
    kit.run(random.exponential(pauseMsMean));
  }
  kit.run(1000);
  return counts;
}

/** Between sites, a read on a follower takes less than three round trips under any load. */
export const distantReads: Script = {
  setup: { timing: DEFAULT_TIMING, streams: true },
  seedsMax: 2,
  play(stage) {
    for (const pauseMs of [2, 30]) {
      const most = Math.max(...countRoundTrips(stage, pauseMs));
      if (most >= 3) stage.kit.cluster.violate(PROMPT_READS, `a read took ${most} round trips`);
    }
  },
};

export const heldReadForgotten: Mutant = {
  id: "held-read-forgotten",
  bug: "A read that arrives just after a slow round has begun waits for that whole round.",
  source: "ours",
  caughtBy: [PROMPT_READS],
  patches: (countCall) => [replace(RequestQueue.prototype, "retryLater", () => countCall)],
  script: distantReads,
};
