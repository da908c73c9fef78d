/** Reads a projection in one step, where a node would pause between slices. */

import { isSliced, runToEnd } from "../../src/base/sliced";
import type { CommandResult, Rejection, TxnResult } from "../../src/model/command";
import { LIST_BYTES_MAX } from "../../src/model/limits";
import type { RangeQuery, Txn } from "../../src/model/txn";
import { handleCommand } from "../../src/store/kv/command-handlers";
import type { KvReader } from "../../src/store/kv/kv-reader";
import { findRange, type KeyRange } from "../../src/store/kv/reads";
import { findTxnResult } from "../../src/store/kv/txn-results";

/** Finds the keys of a span, at any retained revision. */
export const readRange = (kv: KvReader, query: RangeQuery): KeyRange =>
  runToEnd(findRange(kv.openRead(), query));

/** Evaluates a read-only transaction on the current state, as an entry of the log would. */
export function readTxn(kv: KvReader, txn: Txn): CommandResult {
  const command = { ...txn, op: "txn", idempotencyKey: null } as const;
  const execution = handleCommand(kv.openRead().state, command, null);
  return isSliced(execution) ? runToEnd(execution) : execution;
}

/**
 * Builds a transaction's result from the stored result, which may come from another node.
 * `results` is null if it would exceed `bytesMax`.
 */
export const buildTxnResult = (
  kv: KvReader,
  txn: Txn,
  stored: CommandResult,
  bytesMax: number = LIST_BYTES_MAX,
): TxnResult | Rejection =>
  runToEnd(findTxnResult(kv.openRead(), txn, stored, bytesMax)).load(false);
