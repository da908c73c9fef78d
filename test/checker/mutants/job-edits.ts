/** Bugs in the calls that add, find and change the jobs of a queue. */
import { TransactionState } from "../../../src/client/keys/transact-state";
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
export const deletingQueue: Script = {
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
];
