/** A node that is replaying a long log does not block the two others, however it comes to lead. */
import { expect, test } from "bun:test";
import { PRIORITY_WAIT } from "../../../src/machines/raft/policy/automatic-transfer";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually, pause } from "../harness/deadline";
import { longLogCluster, storeLongLog } from "../harness/long-log";
import { sized } from "../harness/size";
import { underWrites } from "../harness/steady-writes";

/** Longer than the wait of a higher priority. */
const REPLAY_MS = sized(15_000, 40_000);
/** The time for the node to start and connect. */
const SPARE_MS = 3000;
const SCENARIO_MS_MAX = 480_000;

test(
  "writes continue during a replay if the leader stops or is killed, and despite a priority",
  () =>
    withCluster(longLogCluster, async (cluster) => {
      // It campaigns first in a failover, and is the first choice of a leader that stops.
      let restarted = cluster.node(1);
      const healthy = cluster.others(restarted);
      const flags = [...restarted.options.flags, "--leader-priority", "80"];
      await storeLongLog(cluster, restarted, REPLAY_MS);
      const isReplaying = async () => "replaying" in (await cluster.self(restarted));

      for (const end of ["stop", "kill"] as const) {
        restarted = cluster.restarted(restarted, { flags });
        await eventually("the replaying node to follow", EVENT_MS_MAX, async () => {
          const { leader } = await cluster.status(restarted);
          return leader !== null && (await isReplaying()) ? true : null;
        });
        const leader = await cluster.leader();
        const survivors = healthy.filter((node) => node !== leader);
        const load = await underWrites(survivors, async () => {
          await leader[end]();
          await cluster.writable(survivors);
        });
        console.log(`${end}: ${JSON.stringify(load)}`);
        expect(await isReplaying()).toBe(true);
        leader.start();
        await cluster.catchesUp(leader);
        await restarted.kill();
      }

      restarted.start();
      const load = await underWrites(healthy, () => pause(PRIORITY_WAIT.msMin + SPARE_MS));
      console.log(`priority: ${JSON.stringify(load)}`);
      expect(load.failures).toEqual([]);
      const logs = healthy.map((node) => node.log()).join();
      const wasPreferred = logs.includes("which has a higher priority");
      expect(wasPreferred && (await isReplaying())).toBe(false);
    }),
  SCENARIO_MS_MAX,
);
