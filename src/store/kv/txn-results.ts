/**
 * Computes the operation results of a committed transaction. They are read from the versions before
 * and after it, so every node and every retry returns the same results.
 */

import { AssertionError } from "../../base/assert";
import type {
  CommandResult,
  CommitInfo,
  Rejection,
  TxnBranch,
  TxnResult,
} from "../../model/command";
import { findSingleWrite } from "../../model/single-key";
import type {
  DeleteOperation,
  Operation,
  OperationResult,
  PutOperation,
  RangeOperation,
  RangeQuery,
  Txn,
} from "../../model/txn";
import { type Key, type KeyValue, type Revision, revision } from "../../model/types";
import type { KvState } from "./kv-state";
import { type KeyRange, readRange } from "./reads";

export type TxnDecision = Extract<CommandResult, { kind: "txn" }>;

/** Turns the stored result of a transaction into the one that its caller gets. */
export function buildTxnResult(
  state: KvState,
  txn: Txn,
  stored: CommandResult,
  bytesMax: number,
): TxnResult | Rejection {
  switch (stored.kind) {
    case "refused":
    case "idempotencyMismatch":
      return stored;
    case "set":
      return singleKeyResult(stored, true, 1);
    case "deleted":
      return singleKeyResult(stored, true, stored.deleted ? 1 : 0);
    case "preconditionFailed":
      return singleKeyResult(stored, false, 0, stored.modRevision);
    case "txn":
      return longResult(state, txn, stored, bytesMax);
    default:
      throw new AssertionError(`a transaction has the result ${stored.kind}`);
  }
}

/** Whether `resultOf` reads the state, so that the entry should be applied on this node first. */
export const needsState = (txn: Txn, stored: CommandResult): boolean =>
  stored.kind === "txn" && !(txn.isSingleKey === true && hasWritten(stored));

/** The long form of a single-key write has one nested transaction for each alternative. */
const hasWritten = ({ path }: TxnDecision): boolean => path.includes("1", 1);

const NONE: readonly never[] = [];

function singleKeyResult(
  { index, revision, term }: CommitInfo,
  succeeded: boolean,
  changes: number,
  modRevision?: Revision,
): TxnResult {
  const results = NONE;
  return {
    kind: "txn",
    succeeded,
    nested: NONE,
    changes,
    results,
    resultsBytes: 0,
    modRevision,
    revision,
    term,
    index,
  };
}

function longResult(state: KvState, txn: Txn, stored: TxnDecision, bytesMax: number): TxnResult {
  const { changes, index, path, revision: at, term } = stored;
  const isApplied = state.lastIndex >= index;
  const write = findSingleWrite(txn);
  if (write !== null) {
    if (hasWritten(stored)) return singleKeyResult(stored, true, changes);
    if (!isApplied || at < state.compactedRevision) return singleKeyResult(stored, false, 0);
    const [item] = readRange(state, {
      key: write.key,
      end: null,
      revision: at,
      keysOnly: true,
    }).items();
    return singleKeyResult(stored, false, 0, item?.modRevision ?? revision(0));
  }
  const { nested, succeeded } = parseBranch(txn, path[Symbol.iterator]());
  const before = revision(at - (changes > 0 ? 1 : 0));
  const reader = new TxnResultReader(state, stored, before, bytesMax);
  const read = isApplied && before >= state.compactedRevision ? reader.read(txn) : null;
  const results = read !== null && reader.isComplete ? read.results : null;
  return {
    kind: "txn",
    succeeded,
    nested,
    changes,
    results,
    resultsBytes: results === null ? 0 : reader.bytes,
    modRevision: undefined,
    revision: at,
    term,
    index,
  };
}

function parseBranch({ failure, success }: Txn, path: Iterator<string>): TxnBranch {
  const succeeded = path.next().value === "1";
  const inner = (succeeded ? success : failure).filter((operation) => operation.op === "txn");
  return { succeeded, nested: inner.map((txn) => parseBranch(txn, path)) };
}

class TxnResultReader {
  readonly #state: KvState;
  /** One digit per transaction, outermost first: "1" if its conditions held. */
  readonly #path: string;
  readonly #before: Revision;
  readonly #at: Revision;
  readonly #bytesMax: number;
  #pathIndex = 0;
  bytes = 0;
  /** False once an operation reads a compacted revision or the results exceed the size limit. */
  isComplete = true;
  /** Keys that earlier operations of the transaction changed. */
  readonly #changed = new Set<Key>();

  constructor(
    state: KvState,
    { path, revision: at }: TxnDecision,
    before: Revision,
    bytesMax: number,
  ) {
    this.#state = state;
    this.#path = path;
    this.#at = at;
    this.#before = before;
    this.#bytesMax = bytesMax;
  }

  read({ failure, success }: Txn): Extract<OperationResult, { op: "txn" }> {
    const succeeded = this.#path[this.#pathIndex++] === "1";
    const results = (succeeded ? success : failure).map((operation) => this.#operation(operation));
    return { op: "txn", succeeded, results };
  }

  #operation(operation: Operation): OperationResult {
    switch (operation.op) {
      case "txn":
        return this.read(operation);
      case "range":
        return this.#range(operation);
      case "put":
        return this.#put(operation);
      case "delete":
        return this.#delete(operation);
    }
  }

  #range({ end, key, options }: RangeOperation): OperationResult {
    const { countOnly, keysOnly, revision: at } = options;
    if (at > 0 && at < this.#state.compactedRevision) this.isComplete = false;
    const limit = countOnly ? 0 : options.limit || Number.POSITIVE_INFINITY;
    const found = this.#find({ key, end, limit, keysOnly, countsAll: true }, revision(at));
    const items = this.#collectItems(found);
    return { op: "range", items, more: !countOnly && found.more, count: found.count };
  }

  #put({ key, wantsPrevious }: PutOperation): OperationResult {
    const [previous = null] = wantsPrevious
      ? this.#collectItems(this.#find({ key, end: null }))
      : [];
    this.#changed.add(key);
    const { versions } = this.#state;
    const { version } = versions.open(versions.at(versions.idOf(key), this.#at));
    return { op: "put", version, previous };
  }

  #delete({ end, key, wantsPrevious }: DeleteOperation): OperationResult {
    const found = this.#find({ key, end });
    const previous = wantsPrevious ? this.#collectItems(found) : [];
    for (const deleted of found.keys) this.#changed.add(deleted);
    return { op: "delete", deleted: found.count, previous };
  }

  /** Reads at revision `at`, or by default the state after the preceding operations. */
  #find(query: RangeQuery, at = revision(0)): KeyRange {
    const revisionOf = (key: Key) => at || (this.#changed.has(key) ? this.#at : this.#before);
    return readRange(this.#state, query, revisionOf);
  }

  #collectItems(found: KeyRange): readonly KeyValue[] {
    this.bytes += found.byteLength;
    if (this.bytes > this.#bytesMax) this.isComplete = false;
    return this.isComplete ? found.items() : [];
  }
}
