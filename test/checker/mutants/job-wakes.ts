/** Bugs in the wakes of waiting workers, and in the defenses against lost and late requests. */
import { QueueReader } from "../../../src/actors/queues/queue-reader";
import { type Waiter, WaitingWorkers } from "../../../src/actors/queues/waiting-workers";
import { WorkerSession } from "../../../src/client/queue/worker-session";
import type { ClaimsQuery, Wake } from "../../../src/model/queue/requests";
import { QueueMonitor } from "../../../src/store/kv/queue/queue-monitor";
import { LOG_ORDER, QUEUE_DRAINS, QUEUE_SAFETY } from "../check-names";
import { onWorkRequest, type Post, sendCopy } from "../workloads/late-copies";
import { type JobPlan, PLAIN_JOB } from "../workloads/queue-producers";
import { applying, around, jobMutant } from "./job-patches";
import type { Mutant } from "./mutant";
import { queueScript, runningOneJob, workerHosts } from "./queues";
import type { Script, Stage } from "./script";

function add({ run }: Stage, plan: Partial<JobPlan> = {}): void {
  run.queues.producers.start(run.cluster.first, [{ ...PLAIN_JOB, ...plan }]);
}

/** Starts a worker and lets it become idle. `sendCopy` repeats its last request that matches. */
function startWorker(stage: Stage, concurrency = 1) {
  const { kit, run } = stage;
  // Workers close once no producer is left.
  add(stage, { pauseMs: 60_000 });
  const host = run.queues.work(run.cluster.first, { concurrency, timeoutMs: 300 });
  const sent: Post[] = [];
  onWorkRequest(host, (copy) => sent.push(copy));
  run.cluster.run(200);
  return {
    host,
    loseResponses: () => kit.nodes.map((node) => host.cut(node, ["toClient"])),
    sendCopy: (text = "") =>
      sendCopy(run, host, sent.findLast(({ body }) => body.includes(text)) as Post, 20),
  };
}

/** No response reaches the worker from its first claim until that has timed out. */
const losingAClaim = queueScript((stage) => {
  const { cluster, queues } = stage.run;
  const worker = startWorker(stage);
  add(stage);
  cluster.runUntil(() => queues.model.claimCount > 0, 2000);
  worker.loseResponses();
  cluster.run(400);
  worker.host.heal();
});

/** The copy of a request that has ended one job arrives while the worker runs the next. */
const copyingAnEnding = queueScript((stage) => {
  const { cluster } = stage.run;
  const worker = startWorker(stage, 2);
  for (const workMs of [0, 1000]) {
    add(stage, { workMs });
    cluster.run(200);
  }
  worker.loseResponses();
  add(stage);
  worker.sendCopy("completed");
  cluster.run(200);
  worker.host.heal();
});

/** A copy claims a job after the worker's last response, and then the worker closes. */
const copyingBeforeClose = queueScript((stage) => {
  const { cluster, queues } = stage.run;
  const worker = startWorker(stage);
  worker.loseResponses();
  add(stage);
  worker.sendCopy();
  cluster.run(100);
  queues.close(worker.host);
  cluster.run(100);
  worker.host.heal();
  cluster.run(1000);
});

/** The machine of the first worker is off, so its subscription stays. `then` gets the second. */
const besideSilentWorker = (then: (second: ReturnType<typeof startWorker>) => void): Script =>
  queueScript((stage) => {
    // Without a job that has run, the final check would add one, whose wake hides the bug.
    add(stage);
    const [first, second] = [startWorker(stage), startWorker(stage)];
    first.host.losePower();
    add(stage);
    then(second);
    stage.run.cluster.run(200);
  });

function killBesideIdleWorker(stage: Stage): void {
  startWorker(stage);
  workerHosts(stage)[0]?.kill();
}

/** The worker dies, and the next one joins later, at a node that has not followed the queue. */
function awaitExpiry(stage: Stage): void {
  const { kit, run } = stage;
  workerHosts(stage)[0]?.kill();
  run.cluster.run(3500);
  for (const node of kit.nodes) kit.kill(node);
  for (const node of kit.nodes) kit.boot(node);
  run.cluster.run(1000);
}

const withoutWakes = (reason: Wake["reason"]) =>
  around(WaitingWorkers.prototype, "add", (proceed, waiter: Waiter) => {
    const { wake } = waiter;
    return proceed(
      Object.assign(waiter, { wake: (one: Wake) => one.reason === reason || wake(one) }),
    );
  });

export const jobWakeMutants: readonly Mutant[] = [
  jobMutant(
    ["claim-ignores-after", "A worker gets another job while it holds one that it may not know."],
    LOG_ORDER,
    copyingAnEnding,
    applying((apply, step) =>
      apply(step.op === "claimJobs" ? { ...step, after: Number.MAX_SAFE_INTEGER } : step),
    ),
  ),
  jobMutant(
    ["unknown-claims-not-listed", "A repeat does not list the jobs that its first copy has taken."],
    QUEUE_DRAINS,
    losingAClaim,
    around(QueueReader.prototype, "claims", (proceed, query: ClaimsQuery, ...others) => {
      const claim = { ...query.claim, after: Number.MAX_SAFE_INTEGER };
      return proceed(query.index === undefined ? { ...query, claim } : query, ...others);
    }),
  ),
  jobMutant(
    [
      "worker-leaves-with-claim",
      "A closing worker deletes its key, whatever a late copy has claimed.",
    ],
    QUEUE_SAFETY,
    copyingBeforeClose,
    around(WorkerSession.prototype, "txn", (proceed, txn: { if?: object[] }, bounds) =>
      proceed({ ...txn, if: txn.if?.filter((condition) => !("count" in condition)) }, bounds),
    ),
  ),
  jobMutant(
    ["idle-worker-misses-jobs", "A node does not wake an idle worker for a new job."],
    QUEUE_DRAINS,
    runningOneJob({}, 1),
    withoutWakes("jobs"),
  ),
  jobMutant(
    ["late-claim-not-reported", "A node does not wake a worker for which a late copy has claimed."],
    QUEUE_DRAINS,
    besideSilentWorker((second) => second.sendCopy()),
    withoutWakes("claims"),
  ),
  jobMutant(
    ["orphans-wake-no-worker", "A node does not wake an idle worker when another one dies."],
    QUEUE_DRAINS,
    runningOneJob({ workMs: 1000 }, 1, killBesideIdleWorker),
    withoutWakes("orphans"),
  ),
  jobMutant(
    ["orphaned-jobs-ignored", "A node recovers only the jobs of workers that it has seen die."],
    QUEUE_DRAINS,
    runningOneJob({}, 1, awaitExpiry),
    around(QueueMonitor.prototype, "findClaimant", () => null),
  ),
  jobMutant(
    ["due-job-has-no-timer", "A node does not wake a worker when a delayed job becomes due."],
    QUEUE_DRAINS,
    runningOneJob({ delayMs: 400 }, 1),
    around(QueueMonitor.prototype, "nextDueMs", () => Number.POSITIVE_INFINITY),
  ),
  jobMutant(
    ["turn-never-ends", "A woken worker that does not respond keeps its turn."],
    QUEUE_DRAINS,
    besideSilentWorker(() => {}),
    around(
      WaitingWorkers.prototype,
      "add",
      function (this: { turns: Map<Waiter, object> }, proceed) {
        const { turns } = this;
        turns.set = (waiter, turn) =>
          Map.prototype.set.call(turns, waiter, { ...turn, endsAtMs: Number.POSITIVE_INFINITY });
        return proceed();
      },
    ),
  ),
];
