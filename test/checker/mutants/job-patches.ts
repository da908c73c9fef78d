/** The places at which mutants change a job queue: the node's proposal, and the state machine. */
import { JobWrites } from "../../../src/actors/queues/job-writes";
import type { TxnCommand } from "../../../src/model/command";
import type { JobOperation } from "../../../src/model/job-operations";
import { JobApplier } from "../../../src/store/kv/queue/job-applier";
import type { CheckName } from "../checks";
import { isOnJob } from "../models/job-model";
import { type Mutant, replace } from "./mutant";
import type { Script } from "./script";

type Restore = () => void;
export type Patch = (countCall: () => void) => Restore;

export const jobMutant = (
  [id, bug]: readonly [string, string],
  check: CheckName,
  script: Script,
  patch: Patch,
): Mutant => ({
  id,
  bug,
  source: "ours",
  caughtBy: [check],
  patches: (countCall) => [patch(countCall)],
  script,
});

type Method = (this: never, ...args: never[]) => unknown;

/** Replaces a method. `change` gets a function that calls the original, by default unchanged. */
export const around =
  (
    owner: object,
    name: string,
    change: (this: never, proceed: (...others: unknown[]) => unknown, ...args: never[]) => unknown,
  ): Patch =>
  (countCall) =>
    replace<Method>(
      owner,
      name,
      (original) =>
        function (...args) {
          countCall();
          const proceed = (...others: unknown[]) =>
            Reflect.apply(original, this, others.length > 0 ? others : args);
          return change.call(this, proceed, ...args);
        },
    );

/** Changes each transaction on jobs before a node proposes it. */
export const proposingTxn = (edit: (command: TxnCommand) => TxnCommand): Patch =>
  around(JobWrites.prototype, "propose", (proceed, command: TxnCommand, ...others) =>
    proceed(edit(command), ...others),
  );

/** Changes the fields of each operation on a job before a node proposes it. */
export const proposing = (edit: (step: JobOperation) => object | false): Patch =>
  proposingTxn((command) => ({
    ...command,
    success: command.success.map((step) => (isOnJob(step) ? { ...step, ...edit(step) } : step)),
  }));

/** Changes how the state machine applies an operation. */
export const applying = (
  change: (apply: (step: JobOperation) => unknown, step: JobOperation) => unknown,
): Patch => around(JobApplier.prototype, "run", change);

/** Has `patch` in place only while the state machine applies one of these operations. */
export const whileApplying = (isMeant: (step: JobOperation) => boolean, patch: Patch): Patch =>
  applying((apply, step) => {
    const restore = isMeant(step) ? patch(() => {}) : null;
    try {
      return apply(step);
    } finally {
      restore?.();
    }
  });
