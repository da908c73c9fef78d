/** What is checked of a transaction before it is proposed, and writes that need one. */

import type { TxnAnswer } from "../actors/node-handle";
import type { Condition } from "../model/command";
import { invalidRequest, refused } from "../model/errors";
import { textOfKey } from "../model/key";
import {
  TXN_BYTES_MAX,
  TXN_CONDITIONS_MAX,
  TXN_DEPTH_MAX,
  TXN_OPERATIONS_MAX,
} from "../model/limits";
import {
  type Compare,
  isWithin,
  type KeySpan,
  type Operation,
  type RangeOptions,
  type Relation,
  type Txn,
} from "../model/txn";
import { summarize } from "../model/txn-summary";
import {
  type Key,
  type LeaseId,
  NO_LEASE,
  type Revision,
  revision,
  type Value,
} from "../model/types";
import { assertKeySize, assertPrefixSize, assertValueBytes } from "./sizes";

/** **Errors**: `invalid_request`, `too_large`. */
export function assertTxn(txn: Txn, valueBytesMax?: number): void {
  const { bytes: actual, ...summary } = summarize(txn);
  assertCount(summary.compareCount, TXN_CONDITIONS_MAX, "conditions");
  assertCount(summary.operationCount, TXN_OPERATIONS_MAX, "operations in one branch");
  if (summary.depth > TXN_DEPTH_MAX) {
    throw invalidRequest(`transactions are nested more than ${TXN_DEPTH_MAX} deep`);
  }
  for (const { end, key } of [...summary.reads, ...summary.writes]) {
    if (end === null) assertKeySize(key.length);
    else assertPrefixSize(key.length);
  }
  assertValueBytes(summary.largestValueBytes, valueBytesMax);
  if (actual > TXN_BYTES_MAX) {
    const detail = `the transaction has ${actual} bytes of keys and values; at most`;
    const facts = { actual, limit: TXN_BYTES_MAX };
    throw refused("too_large", `${detail} ${TXN_BYTES_MAX} are taken`, facts);
  }
  assertWrittenOnce(txn);
}

/** **Errors**: `invalid_request` where a branch could write a key twice. */
export function assertWrittenOnce(txn: Txn): void {
  for (const branch of [txn.success, txn.failure]) writesOf(branch);
}

function assertCount(count: number, max: number, what: string): void {
  if (count <= max) return;
  const within = "those of transactions within it included";
  throw invalidRequest(`the transaction has ${count} ${what}, ${within}; at most ${max} are taken`);
}

interface Writes {
  readonly puts: ReadonlySet<Key>;
  readonly deletes: readonly KeySpan[];
}

/**
 * What a branch may write. **Errors**: `invalid_request` where it could write a key twice: one
 * revision has one version of a key.
 */
function writesOf(operations: readonly Operation[]): Writes {
  const puts = new Set<Key>();
  const deletes: KeySpan[] = [];
  for (const operation of operations) {
    const next = writesOfOne(operation);
    const twice =
      [...next.puts].find((key) => puts.has(key) || deletes.some((span) => isWithin(key, span))) ??
      [...puts].find((key) => next.deletes.some((span) => isWithin(key, span)));
    if (twice !== undefined) {
      const name = textOfKey(twice);
      const key = name === null ? "the same key" : `the key ${JSON.stringify(name)}`;
      throw invalidRequest(`two operations of the transaction write ${key}`);
    }
    for (const key of next.puts) puts.add(key);
    deletes.push(...next.deletes);
  }
  return { puts, deletes };
}

function writesOfOne(operation: Operation): Writes {
  switch (operation.op) {
    case "range":
      return { puts: new Set(), deletes: [] };
    case "put":
      return { puts: new Set([operation.key]), deletes: [] };
    case "delete":
      return { puts: new Set(), deletes: [operation] };
    case "txn": {
      // Only one of the two happens, so both may write the same key.
      const [success, failure] = [writesOf(operation.success), writesOf(operation.failure)];
      return {
        puts: new Set([...success.puts, ...failure.puts]),
        deletes: [...success.deletes, ...failure.deletes],
      };
    }
  }
}

/** What a comparison says of the key that is written. */
export type Comparison = Pick<Compare, "target" | "relation" | "operand">;
/** Holds where all comparisons of one of the lists do. */
export interface AnyOf {
  readonly kind: "anyOf";
  /** No two hold at once: each is a write of its own, and a revision makes one version of a key. */
  readonly alternatives: readonly (readonly Comparison[])[];
}

const PRESENT_KEY: RangeOptions = { limit: 0, revision: 0, keysOnly: true, countOnly: false };

/** A write of one key, without its condition. */
export type KeyWrite =
  | { readonly op: "delete"; readonly key: Key }
  | {
      readonly op: "set";
      readonly key: Key;
      readonly value: Value;
      readonly lease?: LeaseId | undefined;
    };

const number = (target: Compare["target"], relation: Relation, operand: number): Comparison => ({
  target,
  relation,
  operand,
});

function alternativesOf(condition: Condition | AnyOf | null): AnyOf["alternatives"] {
  switch (condition?.kind) {
    case undefined:
      return [[]];
    case "keyIsAbsent":
      return [[number("version", "equal", 0)]];
    case "revisionIs":
      return [[number("mod", "equal", condition.revision), number("version", "greater", 0)]];
    case "anyOf":
      return condition.alternatives;
  }
}

/** A write as a transaction, for what no other command carries. */
export function conditionalWrite(operation: KeyWrite, condition: Condition | AnyOf | null): Txn {
  const { key } = operation;
  const write: Operation =
    operation.op === "delete"
      ? { op: "delete", key, end: null, wantsPrevious: false }
      : {
          op: "put",
          key,
          value: operation.value,
          lease: operation.lease ?? NO_LEASE,
          wantsPrevious: false,
        };
  const attempts = alternativesOf(condition).map((comparisons) => ({
    op: "txn" as const,
    compares: comparisons.map((comparison) => ({ key, end: null, ...comparison })),
    success: [write],
    failure: [],
  }));
  // Read first, for the answer where no condition holds.
  const present: Operation = { op: "range", key, end: null, options: PRESENT_KEY };
  return { compares: [], success: [present, ...attempts], failure: [] };
}

/** Whether a `conditionalWrite` wrote, and the key's revision before, where it is known. */
export function outcomeOfConditional(path: string, results: TxnAnswer["results"]) {
  const [present] = results ?? [];
  const modRevision: Revision | undefined =
    present?.op === "range" ? (present.items[0]?.modRevision ?? revision(0)) : undefined;
  return { held: path.includes("1", 1), modRevision };
}
