import { type Revision, revision } from "../../../src/model/types";
import { StepReader } from "../../../src/store/kv/step-reader";
import type { TxnDecision } from "../../../src/store/kv/txn-path";
import { type Mutant, replace } from "./mutant";

/** Makes transactions read at the wrong revision. */
export const readingAt =
  (choose: (decision: TxnDecision, current: Revision) => number): NonNullable<Mutant["patches"]> =>
  (countCall) => [
    replace<StepReader["read"]>(
      StepReader.prototype,
      "read",
      (read) =>
        function (this: StepReader, step) {
          const { stored, view } = this;
          const at = revision(choose(stored, view.revision));
          if (step.op !== "range" || at === stored.revision) return read.call(this, step);
          countCall();
          const elsewhere = { ...stored, changes: 0, revision: at };
          return read.call(new StepReader(view, elsewhere, at, [step]), step);
        },
    ),
  ];
