/** Bugs in the pause, the priorities, the results and the repeats of a job queue. */

import { Queue } from "../../../src/client/queue/queue";
import { QUEUE_SAFETY } from "../check-names";
import type { JobPlan } from "../workloads/queue-producers";
import { type Mutant, replace } from "./mutant";
import { workerHosts } from "./queues";
import type { Script, Stage } from "./script";

const JOB = { pauseMs: 300, delayMs: 0, workMs: 0, outcomes: ["succeed", "succeed"] } as const;

/** One worker, which keeps results, runs these jobs. `fault` strikes after 400 ms. */
const keeping = (plans: readonly Partial<JobPlan>[], fault = (_: Stage) => {}): Script => ({
  seedsMax: 1,
  play(stage) {
    const { kit, run } = stage;
    const { cluster, queues } = run;
    kit.until(() => kit.nodes.every((node) => run.past.isKeptOn(node)));
    const jobs = plans.map((plan) => ({ ...JOB, ...plan }));
    queues.producers.start(cluster.first, jobs);
    queues.work(cluster.first, { concurrency: 1, keepMs: 4000 });
    cluster.run(400);
    fault(stage);
    cluster.runUntil(() => !queues.producers.isProducing, 10_000);
    queues.checkDrained(kit.nodes);
  },
});

/** The worker hears nothing, not even of a pause, until its first job has ended. */
export function stallWatch(stage: Stage): void {
  for (const node of stage.kit.nodes) workerHosts(stage)[0]?.cut(node, ["toClient"]);
  stage.run.cluster.run(700);
  workerHosts(stage)[0]?.heal();
}

type Add = (this: Queue, value: unknown, options: object) => unknown;

/** A mutant whose `add` or `addMany` ignores an option. */
const ignoring = (
  id: string,
  bug: string,
  [method, option]: [string, string],
  script: Script,
): Mutant => ({
  id,
  bug,
  source: "ours",
  caughtBy: [QUEUE_SAFETY],
  patches: (countCall) => [
    replace<Add>(
      Queue.prototype,
      method,
      (add) =>
        function (value, options) {
          countCall();
          return add.call(this, value, { ...options, [option]: undefined });
        },
    ),
  ],
  script,
});

export const queueOptionMutants: readonly Mutant[] = [
  ignoring(
    "repeated-add-adds-again",
    "A repeat of `add` is a new call, so a completed job runs again.",
    ["add", "idempotencyKey"],
    keeping([{ isRepeated: true }]),
  ),
  ignoring(
    "repeated-add-many-adds-again",
    "A repeat of `addMany` is a new call, so completed jobs run again.",
    ["addMany", "idempotencyKey"],
    keeping([{ isRepeated: true, companions: [0, 1] }]),
  ),
  ignoring(
    "kept-job-added-again",
    "`once` adds a job although a completed one with its ID is kept.",
    ["add", "once"],
    keeping([{ once: true, awaitsResult: true }]),
  ),
];
