/** Grows a cluster from three nodes to five and back under load, also removing the leader. */
import { expect, test } from "bun:test";
import { realMs } from "../../support/timeouts";
import { sameContents } from "../harness/bulk";
import { type Cluster, STEADY_LEADER, timeoutsOf, withCluster } from "../harness/cluster";
import type { LoadHistory } from "../harness/history";
import { expectLinearizable } from "../harness/linearizability";
import { underLoad } from "../harness/load";
import { grow, shrink, votersBy } from "../harness/members";
import type { NodeProcess } from "../harness/node-process";
import { sized } from "../harness/size";
import { isTimed } from "../harness/timing";

const ROUNDS = sized(1, 5);
/** A request that a change leaves unanswered waits this long. */
const REQUEST_TIMEOUT_MS = 20_000;
/** On a busy machine, it suffices that no request times out. */
const slowestMsMax = () => (isTimed ? realMs(2_000) : REQUEST_TIMEOUT_MS);
const flags = STEADY_LEADER;
const WRITES_BETWEEN = 200;

/** Reports the slowest request and the term change of each step. */
class StepReporter {
  constructor(
    private readonly cluster: Cluster,
    private readonly history: LoadHistory,
  ) {}

  async step(what: string, elections: number, act: () => Promise<void>): Promise<void> {
    const before = await this.term();
    const startMs = performance.now();
    await act();
    const tookMs = performance.now() - startMs;
    await this.history.moreWrites(WRITES_BETWEEN);
    const slowestMs = this.history.slowestMs(startMs);
    console.log(`${what}: ${Math.round(tookMs)} ms, slowest request ${Math.round(slowestMs)} ms`);
    if (isTimed) expect((await this.term()) - before).toBe(elections);
  }

  private async term() {
    return (await this.cluster.status(await this.cluster.leader())).term;
  }
}

async function aFollower(cluster: Cluster): Promise<NodeProcess> {
  const [follower] = cluster.others(await cluster.leader());
  if (!follower) throw new Error("a cluster of one");
  return follower;
}

test(`resizing 3 → 5 → 3 ${ROUNDS} times loses no write and stalls no client`, () =>
  withCluster({ flags }, async (cluster) => {
    const joining = ["--snapshot-entries", "2000", ...flags];
    const founders = cluster.nodes;
    const timeouts = timeoutsOf(founders);
    const history = await underLoad(
      cluster,
      async (seen) => {
        const reporter = new StepReporter(cluster, seen);
        await seen.moreWrites(WRITES_BETWEEN);
        for (let round = 0; round < ROUNDS; round++) {
          for (const id of [4, 5].map((first) => first + 2 * round)) {
            await reporter.step(`node ${id} comes`, 0, () =>
              grow(cluster, cluster.newcomer(id, joining)),
            );
          }
          const follower = await aFollower(cluster);
          await reporter.step(`node ${follower.id}, a follower, goes`, 0, () =>
            shrink(cluster, follower),
          );
          const leader = await cluster.leader();
          await reporter.step(`node ${leader.id}, the leader, goes`, 1, () =>
            shrink(cluster, leader, cluster.inTurn()),
          );
        }
      },
      { clients: 24, persistent: true, requestTimeoutMs: REQUEST_TIMEOUT_MS },
    );
    expect(history.failures).toEqual([]);
    expect(history.slowestMs()).toBeLessThan(slowestMsMax());
    if (isTimed) expect(timeoutsOf(founders)).toBe(timeouts);
    for (const node of cluster.nodes) {
      const ids = cluster.nodes.map(({ id }) => id);
      expect(await votersBy(cluster, node)).toEqual(ids.sort((a, b) => a - b));
    }
    await cluster.caughtUp();
    await sameContents(cluster);
    expectLinearizable(history);
  }));

test("a node can remove itself and responds before it exits", () =>
  withCluster({ size: 5, flags }, async (cluster) => {
    for (const who of ["a follower", "the leader", "a follower", "the leader"] as const) {
      const node = who === "the leader" ? await cluster.leader() : await aFollower(cluster);
      await shrink(cluster, node, node);
      await cluster.writable();
    }
    const [last] = cluster.nodes;
    if (!last) throw new Error("nobody is left");
    expect(await votersBy(cluster, last)).toEqual([last.id]);
  }));

test("a leader removed under load hands over without an election timeout", () =>
  withCluster(
    { size: 5, flags: ["--election-timeout", "5s"], readyMs: 60_000 },
    async (cluster) => {
      const nodes = [...cluster.nodes];
      const timeouts = timeoutsOf(nodes);
      const history = await underLoad(
        cluster,
        async (seen) => {
          for (let round = 0; round < 3; round++) {
            await seen.moreWrites(WRITES_BETWEEN);
            await shrink(cluster, await cluster.leader());
          }
          await seen.moreWrites(WRITES_BETWEEN);
        },
        { clients: 48, thinkTimeMs: 1, persistent: true },
      );
      expect(history.failures).toEqual([]);
      expect(timeoutsOf(nodes)).toBe(timeouts);
      expectLinearizable(history);
    },
  ));
