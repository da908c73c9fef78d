/** `kill -9` of the leader under six workloads at once (guarantees 1, 2, 3, 6, 7 and 12). */
import { test } from "bun:test";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { type Cluster, withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import type { LoadHistory } from "../harness/history";
import { expectLinearizable } from "../harness/linearizability";
import { underLoad } from "../harness/load";
import { sized } from "../harness/size";
import { bank } from "./workloads/bank";
import { callOrder } from "./workloads/call-order";
import { incrementedCounter, swappedCounter } from "./workloads/counters";
import { retriedWrites } from "./workloads/retried-writes";
import type { Workload } from "./workloads/workload";

const KILLS = sized(10, 20);
const WRITES_BETWEEN = 100;

type Workloads = Readonly<Record<string, Workload>>;

function allProgress(workloads: Workloads): Promise<unknown> {
  const waits = Object.entries(workloads).map(([name, { progress }]) => {
    const wanted = progress() + 1;
    return eventually(`progress of ${name}`, EVENT_MS_MAX, () => progress() >= wanted || null);
  });
  return Promise.all(waits);
}

async function killLeaders(cluster: Cluster, workloads: Workloads, load: LoadHistory) {
  let isOver = false;
  const steps = Object.values(workloads).flatMap(({ steps }) => steps);
  const work = Promise.all(
    steps.map(async (step) => {
      while (!isOver) await step();
    }),
  );
  // A failed step ends the test at once.
  const meanwhile = <T>(task: Promise<T>) => Promise.race([task, work.then(() => task)]);
  try {
    for (let kill = 0; kill < KILLS; kill++) {
      await meanwhile(Promise.all([load.moreWrites(WRITES_BETWEEN), allProgress(workloads)]));
      const leader = await meanwhile(cluster.leader());
      await leader.kill();
      await meanwhile(Promise.all([cluster.writable(), allProgress(workloads)]));
      leader.start();
      await meanwhile(cluster.catchesUp(leader));
    }
  } finally {
    isOver = true;
  }
  await work;
}

test(
  `nothing is lost, doubled or reordered while ${KILLS} leaders are killed`,
  () =>
    withCluster({}, async (cluster) => {
      const workloads = {
        bank: await bank(cluster),
        callOrder: callOrder(cluster),
        incrementedCounter: incrementedCounter(cluster),
        retriedWrites: retriedWrites(cluster),
        swappedCounter: swappedCounter(cluster),
      };
      const history = await underLoad(cluster, (load) => killLeaders(cluster, workloads, load));
      await cluster.caughtUp();
      for (const workload of Object.values(workloads)) await workload.verify(KILLS);
      expectLinearizable(history);
    }),
  2 * TEST_MS_MAX,
);
