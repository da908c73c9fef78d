import type { OperationResult, Txn } from "../../../src/model/txn";
import { type Revision, revision } from "../../../src/model/types";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import type { TxnDecision } from "../../../src/store/kv/txn-results";
import type { Mutant } from "./mutant";

/** Has what transactions read answered from another revision, or from before the transaction. */
export const readingAt =
  (choose: (decision: TxnDecision, current: Revision) => number): NonNullable<Mutant["ports"]> =>
  (ran) => ({
    makeProjection: (limits) =>
      new (class extends KvProjection {
        override resultsOf(txn: Txn, decision: TxnDecision): readonly OperationResult[] | null {
          const at = revision(choose(decision, this.revision));
          const elsewhere = { ...decision, path: "1", changes: 0, revision: at };
          const steps = decision.path.startsWith("1") ? txn.success : txn.failure;
          const results = super.resultsOf(txn, decision);
          if (results === null || at === decision.revision) return results;
          return results.map((result, place) => {
            const step = steps[place];
            if (step?.op !== "range") return result;
            ran();
            const read = { compares: [], success: [step], failure: [] };
            return super.resultsOf(read, elsewhere)?.[0] ?? result;
          });
        }
      })(limits),
  });
