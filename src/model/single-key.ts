/** Builds the transactions for a set or delete of one key, with or without a condition. */
import { utf8Length } from "../base/bytes";
import { SHORT_KEY_BYTES_MAX, TXN_BYTES_MAX } from "./limits";
import type { Compare, DeleteOperation, PutOperation, PutTtl, Txn } from "./txn";
import { type Key, type LeaseId, NO_LEASE, type Revision, type Value } from "./types";

/** A comparison with the key that is written. */
export type Comparison = Pick<Compare, "target" | "relation" | "operand">;

/**
 * Holds if all comparisons of one alternative do. There is at least one alternative. Several come
 * only from `ifRevision`, so each is one test for equality, and no two can hold at once.
 */
export type Precondition = readonly (readonly Comparison[])[];

/**
 * Up to this total size, each alternative repeats the write. This value must never change, because
 * it determines the fingerprints of stored idempotent results.
 */
export const REPEATED_WRITE_BYTES_MAX = 64 * 1024;

const IS_PRESENT: Comparison = { target: "version", relation: "greater", operand: 0 };
const NONE: readonly never[] = [];

export const ALWAYS: Precondition = [NONE];
export const IF_ABSENT: Precondition = [[{ target: "version", relation: "equal", operand: 0 }]];
export const IF_PRESENT: Precondition = [[IS_PRESENT]];

/** Holds if the key was last modified at one of these distinct revisions. */
export function ifRevision(...revisions: readonly Revision[]): Precondition {
  const alternatives = revisions.map((operand): Comparison[] => [
    { target: "mod", relation: "equal", operand },
  ]);
  // The encoding must stay the same across releases, so only a single revision adds `IS_PRESENT`.
  if (alternatives.length === 1) alternatives[0]?.push(IS_PRESENT);
  return alternatives;
}

/** Holds unless the key was last modified at one of these revisions. */
export const unlessRevision = (...revisions: readonly Revision[]): Precondition => [
  revisions.map((operand) => ({ target: "mod", relation: "notEqual", operand })),
];

/** Sets a key. Without a lease or a TTL the key becomes permanent. */
export function setTxn(
  key: Key,
  value: Value,
  when = ALWAYS,
  lease: LeaseId = NO_LEASE,
  ttl?: PutTtl,
): Txn {
  const put: PutOperation = { op: "put", key, value, lease, wantsPrevious: false };
  return singleKeyTxn(ttl === undefined ? put : { ...put, ttl }, when);
}

export const deleteTxn = (key: Key, when = ALWAYS): Txn =>
  singleKeyTxn({ op: "delete", key, end: null, wantsPrevious: false }, when);

function singleKeyTxn(write: PutOperation | DeleteOperation, when: Precondition): Txn {
  const success = [write];
  if (when === ALWAYS) return { compares: NONE, success, failure: NONE, isSingleKey: true };
  const toCompare = (comparison: Comparison) => ({ key: write.key, end: null, ...comparison });
  if (when.length > 1 && when.length * writeBytes(write) > REPEATED_WRITE_BYTES_MAX) {
    // The write runs unless the key differs from every alternative, so it is stored only once.
    const compares = when.flat().map((equal) => toCompare({ ...equal, relation: "notEqual" }));
    const negated = { op: "txn", compares, success: NONE, failure: success } as const;
    return { compares: NONE, success: [negated], failure: NONE, isSingleKey: true };
  }
  const attempts = when.map((comparisons) => ({
    op: "txn" as const,
    compares: comparisons.map(toCompare),
    success,
    failure: NONE,
  }));
  const only = attempts.length === 1 ? attempts[0] : undefined;
  return only === undefined
    ? { compares: NONE, success: attempts, failure: NONE, isSingleKey: true }
    : { compares: only.compares, success, failure: NONE, isSingleKey: true };
}

/** The size of the key and the value. */
export function writeBytes(write: PutOperation | DeleteOperation): number {
  if (write.op === "delete" || write.value === null) return write.key.length;
  const { key, value } = write;
  if (value.kind === "bytes") return key.length + value.bytes.length;
  return key.length + utf8Length(value.kind === "text" ? value.text : value.json);
}

/** Whether a transaction from `setTxn` or `deleteTxn` writes if its comparisons do not hold. */
export const isNegated = ({ success: [first] }: Txn): boolean =>
  first?.op === "txn" && first.success.length === 0;

/** The write of a transaction from `setTxn` or `deleteTxn`; null for any other. */
export function findSingleWrite(txn: Txn): PutOperation | DeleteOperation | null {
  if (txn.isSingleKey !== true) return null;
  const first = txn.success[0];
  const write = first?.op === "txn" ? (first.success[0] ?? first.failure[0]) : first;
  return write?.op === "put" || write?.op === "delete" ? write : null;
}

/** The conditions of a short command: none, an absent key, or the key's exact revision. */
export type BaseCondition = null | "absent" | Revision;

/** The condition of a transaction that can be stored as a short command; otherwise undefined. */
export function toBaseCondition(txn: Txn): BaseCondition | undefined {
  const { compares, isSingleKey, success } = txn;
  const write = success[0];
  if (isSingleKey !== true || (write?.op !== "put" && write?.op !== "delete")) return undefined;
  if (write.op === "put" && (write.lease !== NO_LEASE || write.ttl !== undefined)) return undefined;
  if (isLargeWrite(write)) return undefined;
  const first = compares[0];
  if (first === undefined) return null;
  if (first.relation !== "equal") return undefined;
  if (compares.length === 1)
    return first.target === "version" && first.operand === 0 ? "absent" : undefined;
  const second = compares[1];
  const isPresent =
    second?.target === "version" && second.relation === "greater" && second.operand === 0;
  const isExact = compares.length === 2 && first.target === "mod" && isPresent;
  return isExact ? (first.operand as Revision) : undefined;
}

/** Whether the write of a single key is too large for a short command. This must never change. */
export function isLargeWrite(write: { readonly key: Key; readonly value?: Value | null }): boolean {
  const { key, value = null } = write;
  if (key.length > SHORT_KEY_BYTES_MAX) return true;
  if (value === null) return false;
  if (value.kind === "bytes") return value.bytes.length > TXN_BYTES_MAX;
  const text = value.kind === "text" ? value.text : value.json;
  // A UTF-16 code unit takes at most three bytes, so most values need not be measured.
  return 3 * text.length > TXN_BYTES_MAX && utf8Length(text) > TXN_BYTES_MAX;
}
