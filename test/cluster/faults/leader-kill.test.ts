/** `kill -9` of the leader under six workloads at once (guarantees 1, 2, 3, 6, 7 and 12). */
import { test } from "bun:test";
import { EVENT_MS_MAX, TEST_MS_MAX } from "../../support/timeouts";
import { type Cluster, withCluster } from "../harness/cluster";
import { eventually, pause } from "../harness/deadline";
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
const REST_MS = 50;

type Workloads = Readonly<Record<string, Workload>>;

/** Repeats the steps of all workloads. */
class Callers {
  readonly done: Promise<unknown>;
  isOver = false;
  /** A workload rests once it reaches its goal, so that the fast ones do not starve the others. */
  readonly #goals = new Map<Workload, number>();

  constructor(private readonly workloads: Workloads) {
    const callers = Object.values(workloads).flatMap((workload) =>
      workload.steps.map(async (step) => {
        while (!this.isOver) await (this.#isAtGoal(workload) ? pause(REST_MS) : step());
      }),
    );
    this.done = Promise.all(callers);
  }

  /** Lets all workloads run until the next call of `advance`. */
  async release(): Promise<void> {
    this.#goals.clear();
    await pause(REST_MS);
  }

  /** Waits for one more unit of each workload. */
  advance(): Promise<unknown> {
    const waits = Object.entries(this.workloads).map(([name, workload]) => {
      this.#goals.set(workload, workload.progress() + 1);
      const isAtGoal = () => this.#isAtGoal(workload) || this.isOver || null;
      return eventually(`progress of ${name}`, EVENT_MS_MAX, isAtGoal);
    });
    return Promise.all(waits);
  }

  #isAtGoal(workload: Workload): boolean {
    return workload.progress() >= (this.#goals.get(workload) ?? Number.POSITIVE_INFINITY);
  }
}

async function killLeaders(cluster: Cluster, workloads: Workloads, load: LoadHistory) {
  const callers = new Callers(workloads);
  // A failed step ends the test at once.
  const meanwhile = <T>(task: Promise<T>) => Promise.race([task, callers.done.then(() => task)]);
  try {
    await meanwhile(callers.advance());
    for (let kill = 0; kill < KILLS; kill++) {
      // Every caller has a call in flight when the leader dies.
      await callers.release();
      await meanwhile(load.moreWrites(WRITES_BETWEEN));
      const leader = await meanwhile(cluster.leader());
      await leader.kill();
      await meanwhile(Promise.all([cluster.writable(), callers.advance()]));
      leader.start();
      await meanwhile(cluster.catchesUp(leader));
    }
  } finally {
    callers.isOver = true;
  }
  await callers.done;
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
      const history = await underLoad(cluster, (load) => killLeaders(cluster, workloads, load), {
        thinkTimeMs: REST_MS,
      });
      await cluster.caughtUp();
      for (const workload of Object.values(workloads)) await workload.verify(KILLS);
      expectLinearizable(history);
    }),
  2 * TEST_MS_MAX,
);
