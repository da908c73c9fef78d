/**
 * The limits of a transaction with `STORED_VALUES_HEADER`. It must carry any value that a node can
 * hold: etcd's API accepts larger values than HTTP, and `PUT` has no JSON around its value.
 *
 * Any writer can send the header, and so store a value above HTTP's usual limit even while etcd's
 * API is off. That is harmless: the value stays within `--max-request-bytes`, which every node can
 * store and serve, and the request counts toward the quota and the memory budgets like any other.
 */
import { scanJsonLayout } from "../../../base/json/parts";
import { JSON_DEPTH_MAX } from "../../../model/limits";
import { type RequestLimits, STORED_VALUES_HEADER } from "../../../model/request-limits";
import { assertDepth } from "../../../model/strict-json";
import type { Txn } from "../../../model/txn";
import type { CallOptions } from "../../service/caller";
import { parseTxnJson, readTxn } from "./txn-body";

/** The levels around the value of a conditional write: `{"then":[{"then":[{"value":…}]}]}`. */
const ENVELOPE_DEPTH = 5;
/** Space beside the largest value for its key, the state of its job, and their conditions. */
export const ENVELOPE_BYTES = 16 * 1024;

export const hasStoredValues = ({ headers }: Request): boolean => headers.has(STORED_VALUES_HEADER);

export const storedValueLimits = (
  limits: RequestLimits,
): Pick<CallOptions, "limits" | "valueBytesMax"> => ({
  limits: { ...limits, requestBytesMax: limits.requestBytesMax + ENVELOPE_BYTES },
  valueBytesMax: limits.requestBytesMax,
});

/** Reads a transaction, and applies the limit on nesting to each value instead of the body. */
export function readStoredValuesTxn(
  source: string,
  operationsMax: number,
  seed: () => string,
): Txn {
  const json = parseTxnJson(source, ENVELOPE_DEPTH);
  const txn = readTxn(json, operationsMax, seed);
  if (json.depth > JSON_DEPTH_MAX) assertValueDepths(txn);
  return txn;
}

function assertValueDepths({ failure, success }: Txn): void {
  for (const operation of [...success, ...failure]) {
    if (operation.op === "txn") assertValueDepths(operation);
    else if ("value" in operation && operation.value?.kind === "json") {
      assertDepth(scanJsonLayout(operation.value.json).depth);
    }
  }
}
