/**
 * A transaction: conditions over keys, and what is done where they hold and where they do not. All
 * of it happens at one revision, or nothing.
 */
import { endOfPrefix } from "./key";
import type { Key, KeyValue, LeaseId, Revision, Value } from "./types";

/** Which keys: one, or all from `key` up to but not `end`; an empty `end` is behind them all. */
export interface KeySpan {
  readonly key: Key;
  readonly end: Key | null;
}

/** The one read of keys: a single key, a page of a prefix, or a range of etcd. */
export interface RangeQuery extends KeySpan {
  /** The default is the current revision. */
  readonly revision?: Revision | null | undefined;
  /** The maximum number of items. The default is all of them. */
  readonly limit?: number;
  /** Stops before keys and values exceed this size, but not before the first item. */
  readonly bytesMax?: number;
  readonly keysOnly?: boolean;
  /** Also counts the keys beyond `limit`, which takes a scan of the whole span. */
  readonly countsAll?: boolean;
}

/** A page of the versions of one key, newest first. */
export interface HistoryQuery {
  /** Only changes before this revision; null starts at the newest. */
  readonly before: Revision | null;
  readonly bytesMax: number;
  readonly limit: number;
}

/** One change of a key. */
export interface KeyChange {
  readonly revision: Revision;
  /** null for a delete. */
  readonly item: KeyValue | null;
}

/** What is compared. Of an absent key the numbers are 0, and a value never holds. */
export const COMPARE_TARGETS = ["value", "version", "create", "mod", "lease"] as const;
export type CompareTarget = (typeof COMPARE_TARGETS)[number];
export const RELATIONS = ["equal", "notEqual", "greater", "less"] as const;
export type Relation = (typeof RELATIONS)[number];

/** Holds if it does for every key of the span that exists, or else for an absent key. */
export interface Compare extends KeySpan {
  readonly target: CompareTarget;
  readonly relation: Relation;
  /** A value as the bytes that a raw read answers. */
  readonly operand: number | LeaseId | Uint8Array;
}

/** What a read answers of a span. */
export interface RangeOptions {
  /** At most so many items; 0 for all. */
  readonly limit: number;
  /** 0 for the present. */
  readonly revision: number;
  readonly keysOnly: boolean;
  readonly countOnly: boolean;
}

export interface RangeOperation extends KeySpan {
  readonly op: "range";
  readonly options: RangeOptions;
}
export interface PutOperation {
  readonly op: "put";
  readonly key: Key;
  /** null keeps the present value. */
  readonly value: Value | null;
  /** null keeps the present one. */
  readonly lease: LeaseId | null;
  readonly wantsPrevious: boolean;
}
export interface DeleteOperation extends KeySpan {
  readonly op: "delete";
  readonly wantsPrevious: boolean;
}
export interface Txn {
  readonly compares: readonly Compare[];
  readonly success: readonly Operation[];
  readonly failure: readonly Operation[];
  /**
   * Set by `setTxn` and `deleteTxn`. The caller learns only whether the write happened, so no
   * results are read, and an unconditional set needs no right to read.
   */
  readonly isSingleKey?: true;
}
export interface TxnOperation extends Txn {
  readonly op: "txn";
}
export type Operation = RangeOperation | PutOperation | DeleteOperation | TxnOperation;

/** What an operation answers. Only a caller who waits is given it; it is no part of the state. */
export type OperationResult =
  | {
      readonly op: "range";
      readonly items: readonly KeyValue[];
      readonly more: boolean;
      /** Of all keys of the span. */
      readonly count: number;
    }
  | { readonly op: "put"; readonly version: number; readonly previous: KeyValue | null }
  | { readonly op: "delete"; readonly deleted: number; readonly previous: readonly KeyValue[] }
  | {
      readonly op: "txn";
      readonly succeeded: boolean;
      readonly results: readonly OperationResult[];
    };

/** Why a command changed nothing, though it was well-formed. By places in the list on disk. */
export const TXN_REFUSALS = [
  /** An operation keeps the value or lease of a key that is absent. */
  "keyNotFound",
  "leaseNotFound",
  /** A revision that is not kept any more, or has not been yet. */
  "compacted",
  "futureRevision",
  /** More keys than one entry may remove. */
  "tooManyKeys",
  /** From here on only where there are leases. */
  "leaseExists",
  "tooManyLeases",
  /** The lease has as many keys as one entry may remove. */
  "leaseIsFull",
  /** From here on only where there are accounts. */
  "forbidden",
  /** Another change of the accounts came between. */
  "accessChanged",
] as const;
export type TxnRefusal = (typeof TXN_REFUSALS)[number];

/** All keys that begin with `prefix`. */
export const spanOfPrefix = (prefix: Key) => ({ key: prefix, end: endOfPrefix(prefix) });

/** The keys that begin with `prefix` and follow `after`. */
export const spanAfter = (prefix: Key, after: Key | null): KeySpan => ({
  key: after !== null && after >= prefix ? (`${after}\0` as Key) : prefix,
  end: endOfPrefix(prefix),
});

/** Whether a key lies in a span. */
export const isWithin = (key: Key, { end, key: start }: KeySpan): boolean =>
  end === null ? key === start : key >= start && (end === "" || key < end);

/** Whether no key can lie in a span. */
export const isNowhere = ({ end, key }: KeySpan): boolean =>
  end !== null && end !== "" && end <= key;
