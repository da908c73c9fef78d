/** Bugs in the calls that add, find and change the jobs of a queue. */
import { TransactionState } from "../../../src/client/keys/transact-state";
import { Adder } from "../../../src/client/queue/jobs";
import type { Receipt } from "../../../src/client/queue/receipt";
import { StateSearch } from "../../../src/client/queue/search";
import { TransactionQueue } from "../../../src/client/queue/transaction-queue";
import { JOB_EDITS } from "../check-names";
import { type Mutant, replace } from "./mutant";
import type { Script } from "./script";

export const editingJobs: Script = {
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

type Method = (this: unknown, ...args: never[]) => unknown;

/** A mutant that replaces a method. `change` gets a function that calls the original. */
const mutant = (
  [id, bug]: readonly [string, string],
  [owner, name]: readonly [object, string],
  change: (proceed: (...others: unknown[]) => unknown, ...args: never[]) => unknown,
  script = editingJobs,
): Mutant => ({
  id,
  bug,
  source: "ours",
  caughtBy: [JOB_EDITS],
  patches: (countCall) => [
    replace<Method>(
      owner,
      name,
      (original) =>
        function (...args) {
          countCall();
          const proceed = (...others: unknown[]) =>
            Reflect.apply(original, this, others.length > 0 ? others : args);
          return change(proceed, ...args);
        },
    ),
  ],
  script,
});

export const jobEditMutants: readonly Mutant[] = [
  mutant(
    [
      "job-edit-ignores-conflict",
      "A change of a job commits although a worker has moved the job meanwhile.",
    ],
    [TransactionState.prototype, "expect"],
    () => {},
  ),
  mutant(
    ["job-search-omits-running", "The search for a job omits the running ones."],
    [StateSearch.prototype, "check"],
    (proceed) => {
      const found = proceed();
      return Object(found).folder === "active" ? null : found;
    },
  ),
  mutant(
    ["add-many-drops-jobs", "addMany drops the other jobs of a transaction in which one exists."],
    [Adder.prototype, "send"],
    async (proceed) => {
      await proceed();
      return [];
    },
  ),
  mutant(
    ["shared-add-ignores-marker", "The repeat of a shared add sends its job without the marker."],
    [Adder.prototype, "continueShared"],
    async () => {},
  ),
  mutant(
    ["shared-add-trusts-marker", "The repeat of a shared add misses that its marker was deleted."],
    [Adder.prototype, "continueShared"],
    (proceed, receipt: Receipt, options) =>
      proceed({ ...receipt, key: receipt.key.replace("+", "+other-") }, options),
    deletingQueue,
  ),
  mutant(
    ["edited-job-keeps-state", "A job that is rescheduled or canceled keeps its old state."],
    [TransactionQueue.prototype, "leaveState"],
    () => {},
  ),
];
