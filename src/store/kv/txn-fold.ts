/**
 * Folds a transaction into the state: conditions are evaluated on the state as it is, then the
 * chosen branch is checked as a whole, then its operations run in order, each seeing those before.
 */
import { type ValueInPlace, valueInPlace } from "../../codec/commands";
import {
  type Compare,
  isWithin,
  type KeySpan,
  type Operation,
  type PutOperation,
  type Txn,
  type TxnRefusal,
} from "../../model/txn";
import { type Key, type LeaseId, NO_LEASE, type Revision, revision } from "../../model/types";
import type { ItemFields } from "./item-bytes";
import type { KeyId } from "./key-index";
import type { KvState } from "./kv-state";

/** Keys that one entry may remove: so many take less than an election timeout. */
export const DELETED_KEYS_MAX = 100_000;
/** Keys that the conditions of a transaction may look at, for the same reason. */
export const COMPARED_KEYS_MAX = 100_000;
/** A deleted key that is still kept counts for less than a present one: it is passed over. */
const WEIGHT = { present: 10, deleted: 1 } as const;
const DELETED_WEIGHT_MAX = DELETED_KEYS_MAX * WEIGHT.present;
const COMPARED_WEIGHT_MAX = COMPARED_KEYS_MAX * WEIGHT.present;

export interface TxnOutcome {
  readonly refusal: TxnRefusal | null;
  readonly path: string;
  readonly changes: number;
}

/** What is to be done: the chosen operations, those of the transactions within among them. */
type Step = Exclude<Operation, { op: "txn" }>;

export class TxnFold {
  readonly #state: KvState;
  /** Of every change that the transaction makes. */
  readonly #at: Revision;
  #path = "";
  #changes = 0;
  /** The weight of the keys that conditions have looked at, and that deletes will remove. */
  #compared = 0;
  #deleted = 0;

  constructor(state: KvState) {
    this.#state = state;
    this.#at = revision(state.currentRevision + 1);
  }

  run(txn: Txn): TxnOutcome {
    const steps = this.#choose(txn);
    let refusal: TxnRefusal | null = this.#compared > COMPARED_WEIGHT_MAX ? "tooManyKeys" : null;
    for (const step of steps) refusal ??= this.#refusalOf(step);
    if (refusal === null) for (const step of steps) this.#execute(step);
    return { refusal, path: this.#path, changes: this.#changes };
  }

  #choose(txn: Txn): Step[] {
    const succeeded = txn.compares.every((compare) => this.#holds(compare));
    this.#path += succeeded ? "1" : "0";
    return (succeeded ? txn.success : txn.failure).flatMap((operation) =>
      operation.op === "txn" ? this.#choose(operation) : [operation],
    );
  }

  #holds(compare: Compare): boolean {
    if (compare.end === null) return isRelated(this.#present(compare.key), compare);
    let isEmpty = true;
    for (const [, id] of this.#within(compare)) {
      this.#compared += this.#weightOf(id);
      if (this.#compared > COMPARED_WEIGHT_MAX) return false;
      const item = this.#state.present(id);
      if (item === null) continue;
      if (!isRelated(item, compare)) return false;
      isEmpty = false;
    }
    return !isEmpty || isRelated(null, compare);
  }

  #refusalOf(step: Step): TxnRefusal | null {
    switch (step.op) {
      case "put": {
        const present = this.#present(step.key);
        const keeps = step.value === null || step.lease === null;
        if (keeps && present === null) return "keyNotFound";
        return step.lease && step.lease !== present?.lease
          ? this.#refusalOfLease(step.lease)
          : null;
      }
      case "range": {
        const { compactedRevision, currentRevision } = this.#state;
        const { revision } = step.options;
        if (revision > currentRevision) return "futureRevision";
        return revision > 0 && revision < compactedRevision ? "compacted" : null;
      }
      case "delete":
        for (const [, id] of this.#within(step)) {
          this.#deleted += this.#weightOf(id);
          if (this.#deleted > DELETED_WEIGHT_MAX) return "tooManyKeys";
        }
        return null;
    }
  }

  /** A freed key counts for nothing, because some nodes hold it longer than others. */
  #weightOf(id: KeyId): number {
    const { versions } = this.#state;
    const newest = versions.newest(id);
    if (versions.isFreed(newest)) return 0;
    return versions.open(newest).isTombstone ? WEIGHT.deleted : WEIGHT.present;
  }

  /** Why no key more can be attached. */
  #refusalOfLease(id: LeaseId): TxnRefusal | null {
    const { leases } = this.#state;
    if (leases.get(id) === undefined) return "leaseNotFound";
    return leases.keysOf(id).size >= DELETED_KEYS_MAX ? "leaseIsFull" : null;
  }

  #execute(step: Step): void {
    if (step.op === "put") this.#put(step);
    else if (step.op === "delete") this.#delete(step);
    else step.op satisfies "range";
  }

  #put({ key, lease, value }: PutOperation): void {
    const state = this.#state;
    const id = state.versions.idOf(key);
    const present = state.present(id);
    const item = {
      key,
      value: value === null ? keptValue(present) : valueInPlace(value),
      createRevision: present?.createRevision ?? this.#at,
      modRevision: this.#at,
      version: (present?.version ?? 0) + 1,
      lease: lease ?? present?.lease ?? NO_LEASE,
    };
    state.put(id, item);
    this.#changes++;
  }

  #delete(span: KeySpan): void {
    const state = this.#state;
    const keys: Key[] = [];
    for (const [key, id] of this.#within(span)) if (state.present(id)) keys.push(key);
    for (const key of keys) state.remove(state.versions.idOf(key), key, this.#at);
    this.#changes += keys.length;
  }

  #present(key: Key): ItemFields | null {
    return this.#state.present(this.#state.versions.idOf(key));
  }

  #within(span: KeySpan): Iterable<readonly [key: Key, id: KeyId]> {
    return keysWithin(this.#state, span);
  }
}

/** The keys of a span in their order, deleted ones too while a version is kept. */
function* keysWithin(
  { versions }: KvState,
  span: KeySpan,
): Generator<readonly [key: Key, id: KeyId], void> {
  if (span.end === null) {
    const id = versions.idOf(span.key);
    if (id !== 0) yield [span.key, id];
    return;
  }
  for (const found of versions.from(span.key)) {
    if (!isWithin(found[0], span)) return;
    yield found;
  }
}

/** Whether a key's present version stands in the relation. */
function isRelated(item: ItemFields | null, { operand, relation, target }: Compare): boolean {
  const order = orderOf(item, target, operand);
  if (order === null) return false;
  switch (relation) {
    case "equal":
      return order === 0;
    case "notEqual":
      return order !== 0;
    case "greater":
      return order > 0;
    case "less":
      return order < 0;
  }
}

/** Negative where the key's is less than the operand; null where there is nothing to compare. */
function orderOf(
  item: ItemFields | null,
  target: Compare["target"],
  operand: Compare["operand"],
): number | null {
  if (operand instanceof Uint8Array) {
    if (item === null) return null;
    return compareBytes(item.bytes.subarray(item.valueStart, item.valueEnd), operand);
  }
  switch (target) {
    case "version":
      return compareNumbers(item?.version, operand);
    case "create":
      return compareNumbers(item?.createRevision, operand);
    case "mod":
      return compareNumbers(item?.modRevision, operand);
    case "lease":
      return compareNumbers(item?.lease, operand);
    case "value":
      return null;
  }
}

/** Subtraction can't mix numbers of both types. */
const compareNumbers = (left: number | bigint = 0, right: number | bigint): number =>
  left < right ? -1 : Number(left > right);

function compareBytes(left: Uint8Array, right: Uint8Array): number {
  const shared = Math.min(left.length, right.length);
  for (let at = 0; at < shared; at++) {
    const difference = (left[at] ?? 0) - (right[at] ?? 0);
    if (difference !== 0) return difference;
  }
  return left.length - right.length;
}

/** A copy of the present value, because its place may move when the next version is written. */
function keptValue(present: ItemFields | null): ValueInPlace | null {
  if (present === null) return null;
  const bytes = present.bytes.slice(present.valueStart, present.valueEnd);
  return { kind: present.kind, bytes, start: 0, end: bytes.length };
}
