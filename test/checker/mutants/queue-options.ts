/** Bugs in the pause, the priorities, the results and the repeats of a job queue. */

import { Queue } from "../../../src/client/queue/queue";
import { NO_KEY } from "../../../src/store/kv/key-index";
import { KeyVersions } from "../../../src/store/kv/key-versions";
import { JobPositions } from "../../../src/store/kv/queue/job-positions";
import { LOG_ORDER, QUEUE_SAFETY } from "../check-names";
import type { JobPlan } from "../workloads/queue-producers";
import { around, jobMutant, proposing, whileApplying } from "./job-patches";
import { type Mutant, replace } from "./mutant";
import { LATER_JOB, queueScript } from "./queues";
import type { Script } from "./script";

/** One worker, which keeps results, runs these jobs. */
const keeping = (plans: readonly Partial<JobPlan>[]): Script =>
  queueScript(({ run: { cluster, queues } }) => {
    const jobs = plans.map((plan) => ({ ...LATER_JOB, ...plan }));
    queues.producers.start(cluster.first, jobs);
    queues.work(cluster.first, { concurrency: 1, keepMs: 4000 });
    cluster.runUntil(() => !queues.producers.isProducing, 10_000);
  });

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
  jobMutant(
    ["job-claimed-during-pause", "The entry that ends a job claims the next one during a pause."],
    LOG_ORDER,
    keeping([{ workMs: 500, companions: [0, 0] }, { queuePauseMs: 1500 }]),
    whileApplying(
      ({ op }) => op === "claimJobs",
      around(KeyVersions.prototype, "idOf", (proceed, key: string) =>
        key.endsWith("/~/paused") ? NO_KEY : proceed(),
      ),
    ),
  ),
  jobMutant(
    ["result-kept-for-good", "The record of a completed job has no TTL."],
    QUEUE_SAFETY,
    keeping([{}]),
    proposing((step) => step.op === "endJob" && { durationMs: 0 }),
  ),
  jobMutant(
    ["last-priority-first", "A worker gets the jobs with priority 9 before the others."],
    QUEUE_SAFETY,
    keeping([{ queuePauseMs: 300, companions: [9] }]),
    around(JobPositions.prototype, "ready", (proceed, queue, priority: number) =>
      proceed(queue, 9 - priority),
    ),
  ),
  jobMutant(
    ["retry-delay-ignored", "A failed job is due before the delay that its worker has chosen."],
    QUEUE_SAFETY,
    keeping([{ outcomes: ["throw", "succeed"], retryDelayMs: 700 }]),
    proposing((step) => step.op === "endJob" && step.outcome === "failed" && { durationMs: 1 }),
  ),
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
