/** Bugs in the calls that add, find and change the jobs of a queue. */
import type { Caller } from "../../../src/api/service/caller";
import { HANDLERS } from "../../../src/api/service/handlers";
import { TransactionState } from "../../../src/client/keys/transact-state";
import { JobApplier } from "../../../src/store/kv/queue/job-applier";
import { QueueView } from "../../../src/store/kv/queue/queue-view";
import { JOB_EDITS, LOG_ORDER } from "../check-names";
import { around, jobMutant } from "./job-patches";
import type { Mutant } from "./mutant";
import type { Script } from "./script";

const editingJobs: Script = {
  seedsMax: 10,
  play({ kit, run }) {
    const { cluster, jobEditors } = run;
    kit.until(() => kit.nodes.every((node) => run.past.isKeptOn(node)));
    jobEditors.start(cluster.first, { calls: 40, pauseMs: 3, timeoutMs: 3000 });
    cluster.runUntil(() => !jobEditors.isRunning, 20_000);
    jobEditors.check();
  },
};

/** The queue is deleted again and again, also between a lost response and its repeat. */
const deletingQueue: Script = {
  seedsMax: 10,
  play(stage) {
    const { cluster, programs } = stage.run;
    const deleter = programs.start("deleter", async (host) => {
      const client = programs.client(host, cluster.first);
      for (;;) {
        await host.sleep(200);
        await client.deletePrefix("edited/").catch(programs.tolerateWrite);
      }
    });
    editingJobs.play(stage);
    deleter.kill();
  },
};

/** A worker claims a job between its reschedule in `transact` and the commit. */
const claimingDuringTransact: Script = {
  seedsMax: 1,
  play({ demand, kit, run }) {
    const { cluster, programs } = run;
    kit.until(() => kit.nodes.every((node) => run.past.isKeptOn(node)));
    let isMoved: boolean | null = null;
    programs.start("editor", async (host) => {
      const client = programs.client(host, cluster.first);
      await client.queue("slow").work(() => host.sleep(5000));
      await client.queue("slow").add(0, { id: "a", delayMs: 100 });
      isMoved = await client.transact(async (tx) => {
        const isWaiting = await tx.queue("slow").reschedule("a", { delayMs: 1000 });
        await host.sleep(200);
        return isWaiting;
      });
    });
    demand(JOB_EDITS, () => isMoved === false, 2000);
  },
};

type Request = Parameters<Caller["run"]>[0];

/** Changes the steps with which a node repeats one job of a shared add. */
const repeating = (run: (caller: Caller, request: Request, timeoutMs: number) => unknown) =>
  around(HANDLERS, "repeatAdd", (proceed, caller: Caller, ...others) =>
    proceed({ run: (request: Request, ms: number) => run(caller, request, ms) }, ...others),
  );

/** The cached result of the shared write has these numbers instead. */
const misreading = (returned: readonly number[]) =>
  repeating(async (caller, request, timeoutMs) => {
    const response = await caller.run(request, timeoutMs);
    return request.kind === "sessionResult" ? { ...Object(response), returned } : response;
  });

export const jobEditMutants: readonly Mutant[] = [
  jobMutant(
    [
      "job-edit-ignores-conflict",
      "`transact` commits although a worker has moved its job meanwhile.",
    ],
    JOB_EDITS,
    claimingDuringTransact,
    around(TransactionState.prototype, "expect", () => {}),
  ),
  jobMutant(
    ["job-search-omits-running", "The search for a job omits the running ones."],
    JOB_EDITS,
    editingJobs,
    around(QueueView.prototype, "stateAt", (proceed, folder) =>
      folder === "active" ? null : proceed(),
    ),
  ),
  jobMutant(
    [
      "state-key-unchecked",
      "A change skips a job that has left the state key that the node names.",
    ],
    LOG_ORDER,
    editingJobs,
    around(JobApplier.prototype, "locate", (proceed) => proceed() || true),
  ),
  jobMutant(
    ["shared-add-skips-shared-key", "The repeat of a shared add has a key of its own at once."],
    JOB_EDITS,
    editingJobs,
    around(
      HANDLERS,
      "repeatAdd",
      (proceed, caller, request: { idempotencyKey: string; index: number }, ms) => {
        const { idempotencyKey, index } = request;
        return proceed(caller, { ...request, idempotencyKey: `${idempotencyKey}#${index}` }, ms);
      },
    ),
  ),
  jobMutant(
    ["shared-add-ignores-result", "The repeat of a shared add misses that the write was applied."],
    JOB_EDITS,
    deletingQueue,
    misreading([]),
  ),
  jobMutant(
    [
      "shared-add-trusts-mismatch",
      "The repeat of a shared add takes another repeat for the write.",
    ],
    JOB_EDITS,
    editingJobs,
    misreading(Array.from({ length: 128 }, () => 1)),
  ),
];
