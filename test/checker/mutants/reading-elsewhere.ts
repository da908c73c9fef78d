import type { TxnResult } from "../../../src/model/command";
import type { Txn } from "../../../src/model/txn";
import { type Revision, revision } from "../../../src/model/types";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import type { TxnDecision } from "../../../src/store/kv/txn-results";
import type { Mutant } from "./mutant";

/** Makes transactions read at the wrong revision. */
export const readingAt =
  (choose: (decision: TxnDecision, current: Revision) => number): NonNullable<Mutant["ports"]> =>
  (countCall) => ({
    makeProjection: (limits) =>
      new (class extends KvProjection {
        override buildTxnResult(txn: Txn, decision: TxnDecision, bytesMax?: number) {
          const whole = super.buildTxnResult(txn, decision, bytesMax) as TxnResult;
          if (decision.kind !== "txn" || whole.results === null) return whole;
          const at = revision(choose(decision, this.revision));
          if (at === decision.revision) return whole;
          const elsewhere = { ...decision, path: "1", changes: 0, revision: at };
          const steps = whole.succeeded ? txn.success : txn.failure;
          const results = whole.results.map((result, position) => {
            const step = steps[position];
            if (step?.op !== "range") return result;
            countCall();
            const read = { compares: [], success: [step], failure: [] };
            return (super.buildTxnResult(read, elsewhere) as TxnResult).results?.[0] ?? result;
          });
          return { ...whole, results };
        }
      })(limits),
  });
