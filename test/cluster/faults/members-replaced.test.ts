/** Replaces all three nodes under load. */
import { expect, test } from "bun:test";
import { realMs } from "../../support/timeouts";
import { sameContents } from "../harness/bulk";
import { STEADY_LEADER, withCluster } from "../harness/cluster";
import { expectLinearizable } from "../harness/linearizability";
import { underLoad } from "../harness/load";
import { grow, membersBy, shrink, votersBy } from "../harness/members";
import { sized } from "../harness/size";
import { isTimed } from "../harness/timing";

const ROUNDS = sized(1, 4);
const RETRY_MS_MAX = sized(2_000, 1_000);
const flags = STEADY_LEADER;
/** New nodes receive a snapshot instead of the whole log. */
const joining = ["--snapshot-entries", "1000", ...flags];
const WRITES_BETWEEN = 100;

test(`replacing all three nodes ${ROUNDS} times fails no request`, () =>
  withCluster({ flags: joining }, async (cluster) => {
    const founders = cluster.nodes;
    let lastId = founders.length;
    const history = await underLoad(
      cluster,
      async (seen) => {
        for (let round = 0; round < ROUNDS; round++) {
          for (const old of cluster.nodes) {
            const startMs = performance.now();
            await grow(cluster, cluster.newcomer(++lastId, joining));
            await shrink(cluster, old);
            await seen.moreWrites(WRITES_BETWEEN);
            const slowestMs = Math.round(seen.slowestMs(startMs));
            console.log(`node ${lastId} for node ${old.id}: slowest request ${slowestMs} ms`);
          }
        }
      },
      { clients: 24, persistent: true },
    );
    expect(history.failures).toEqual([]);
    if (isTimed) expect(history.slowestMs()).toBeLessThan(realMs(RETRY_MS_MAX));
    const ids = [lastId - 2, lastId - 1, lastId];
    for (const node of cluster.nodes) {
      expect(await votersBy(cluster, node)).toEqual(ids);
      const { removed } = await membersBy(cluster, node);
      expect(removed).toEqual(Array.from({ length: lastId - 3 }, (_, at) => at + 1));
    }
    expect(founders.map(({ isRunning }) => isRunning)).toEqual([false, false, false]);
    await cluster.caughtUp();
    await sameContents(cluster);
    expectLinearizable(history);
  }));
