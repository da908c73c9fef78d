/** `kill -9` of the leader under load, again and again (guarantees 1, 2 and 7). */
import { test } from "bun:test";
import { withCluster } from "../harness/cluster";
import { expectLinearizable } from "../harness/linearizability";
import { underLoad } from "../harness/load";
import { sized } from "../harness/size";

const ROUNDS = sized(8, 20);
const WRITES_BETWEEN = 100;

test(`the leader is killed in ${ROUNDS} rounds: the others take over, and nothing is lost`, () =>
  withCluster({}, async (cluster) => {
    const history = await underLoad(cluster, async (load) => {
      for (let round = 0; round < ROUNDS; round++) {
        await load.moreWrites(WRITES_BETWEEN);
        await cluster.failOver();
      }
    });
    await cluster.caughtUp();
    expectLinearizable(history);
  }));
