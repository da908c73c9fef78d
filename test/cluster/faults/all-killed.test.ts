/** `kill -9` of every node at once (guarantee 1: OK means durable). */
import { test } from "bun:test";
import { withCluster } from "../harness/cluster";
import { pause } from "../harness/deadline";
import { expectLinearizable } from "../harness/linearizability";
import { underLoad } from "../harness/load";
import { sized } from "../harness/size";

const ROUNDS = sized(2, 4);
const WRITES_BEFORE_KILL = 200;
/** How long the leader runs alone. This is too short for it to detect the lost quorum. */
const ALONE_MS = 150;

test("acknowledged writes survive killing all three nodes at once", () =>
  withCluster({}, async (cluster) => {
    const history = await underLoad(cluster, async (load) => {
      for (let round = 0; round < ROUNDS; round++) {
        await load.moreWrites(WRITES_BEFORE_KILL);
        for (const node of cluster.nodes) node.signal("SIGKILL");
        await Promise.all(cluster.nodes.map((node) => node.kill()));
        cluster.start();
        await cluster.writable();
      }
    });
    await cluster.caughtUp();
    expectLinearizable(history);
  }));

test("no acknowledged write is lost if the leader dies last and restarts last", () =>
  withCluster({}, async (cluster) => {
    const history = await underLoad(cluster, async (load) => {
      for (let round = 0; round < ROUNDS; round++) {
        await load.moreWrites(WRITES_BEFORE_KILL);
        const leader = await cluster.leader();
        const others = cluster.others(leader);
        await Promise.all(others.map((node) => node.kill()));
        await pause(ALONE_MS);
        await leader.kill();
        for (const node of others) node.start();
        await cluster.writable();
        leader.start();
        await cluster.catchesUp(leader);
      }
    });
    await cluster.caughtUp();
    expectLinearizable(history);
  }));
