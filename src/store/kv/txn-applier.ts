/**
 * Applies a transaction. It evaluates the conditions on the current state, validates the chosen
 * branch as a whole, and then runs its operations in order. Each one sees the effects of earlier
 * ones.
 */
import { type ValueSlice, valueInPlace } from "../../codec/commands";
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

/** Maximum number of keys that one entry deletes. This keeps it within an election timeout. */
export const DELETED_KEYS_MAX = 100_000;
/** Maximum number of keys that a transaction's conditions scan, for the same reason. */
export const COMPARED_KEYS_MAX = 100_000;
/** A retained tombstone costs less than a live key, because the scan only skips it. */
const WEIGHT = { present: 10, deleted: 1 } as const;
const DELETED_WEIGHT_MAX = DELETED_KEYS_MAX * WEIGHT.present;
const COMPARED_WEIGHT_MAX = COMPARED_KEYS_MAX * WEIGHT.present;

export interface TxnOutcome {
  readonly refusal: TxnRefusal | null;
  readonly path: string;
  readonly changes: number;
}

/** An operation of a chosen branch, after nested transactions are flattened. */
type Step = Exclude<Operation, { op: "txn" }>;

export class TxnApplier {
  readonly #state: KvState;
  /** The revision of all changes that the transaction makes. */
  readonly #at: Revision;
  #path = "";
  #changes = 0;
  /** The total weight of the keys that conditions have scanned and that deletes will remove. */
  #compared = 0;
  #deleted = 0;

  constructor(state: KvState) {
    this.#state = state;
    this.#at = revision(state.currentRevision + 1);
  }

  run(txn: Txn): TxnOutcome {
    const steps = this.#selectSteps(txn);
    let refusal: TxnRefusal | null = this.#compared > COMPARED_WEIGHT_MAX ? "tooManyKeys" : null;
    for (const step of steps) refusal ??= this.#validateStep(step);
    if (refusal === null) for (const step of steps) this.#execute(step);
    return { refusal, path: this.#path, changes: this.#changes };
  }

  #selectSteps(txn: Txn): Step[] {
    const succeeded = txn.compares.every((compare) => this.#holds(compare));
    this.#path += succeeded ? "1" : "0";
    return (succeeded ? txn.success : txn.failure).flatMap((operation) =>
      operation.op === "txn" ? this.#selectSteps(operation) : [operation],
    );
  }

  #holds(compare: Compare): boolean {
    if (compare.end === null) return satisfiesCompare(this.#present(compare.key), compare);
    let isEmpty = true;
    for (const [, id] of this.#within(compare)) {
      this.#compared += this.#computeWeight(id);
      if (this.#compared > COMPARED_WEIGHT_MAX) return false;
      const item = this.#state.currentVersion(id);
      if (item === null) continue;
      if (!satisfiesCompare(item, compare)) return false;
      isEmpty = false;
    }
    return !isEmpty || satisfiesCompare(null, compare);
  }

  #validateStep(step: Step): TxnRefusal | null {
    switch (step.op) {
      case "put": {
        const present = this.#present(step.key);
        const keeps = step.value === null || step.lease === null;
        if (keeps && present === null) return "keyNotFound";
        return step.lease && step.lease !== present?.lease ? this.#validateLease(step.lease) : null;
      }
      case "range": {
        const { compactedRevision, currentRevision } = this.#state;
        const { revision } = step.options;
        if (revision > currentRevision) return "futureRevision";
        return revision > 0 && revision < compactedRevision ? "compacted" : null;
      }
      case "delete":
        for (const [, id] of this.#within(step)) {
          this.#deleted += this.#computeWeight(id);
          if (this.#deleted > DELETED_WEIGHT_MAX) return "tooManyKeys";
        }
        return null;
    }
  }

  /**
   * A freed key has no weight. Nodes hold freed keys for different times, so they must not count.
   */
  #computeWeight(id: KeyId): number {
    const { versions } = this.#state;
    const newest = versions.newest(id);
    if (versions.isFreed(newest)) return 0;
    return versions.open(newest).isTombstone ? WEIGHT.deleted : WEIGHT.present;
  }

  /** Returns the reason why no further key can be attached to the lease, or null. */
  #validateLease(id: LeaseId): TxnRefusal | null {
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
    const present = state.currentVersion(id);
    const item = {
      key,
      value: value === null ? copyCurrentValue(present) : valueInPlace(value),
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
    for (const [key, id] of this.#within(span)) if (state.currentVersion(id)) keys.push(key);
    for (const key of keys) state.remove(state.versions.idOf(key), key, this.#at);
    this.#changes += keys.length;
  }

  #present(key: Key): ItemFields | null {
    return this.#state.currentVersion(this.#state.versions.idOf(key));
  }

  #within(span: KeySpan): Iterable<readonly [key: Key, id: KeyId]> {
    return keysWithin(this.#state, span);
  }
}

/** Yields the keys of a span in order, including deleted keys with retained versions. */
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

/** Whether a key's current version satisfies the comparison. */
function satisfiesCompare(
  item: ItemFields | null,
  { operand, relation, target }: Compare,
): boolean {
  const order = compareTarget(item, target, operand);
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

/** Three-way comparison of the key's target field with the operand; null if not comparable. */
function compareTarget(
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

/** Uses `<` and `>` because subtraction cannot mix `number` and `bigint`. */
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

/** Copies the current value, because writing the next version may move its bytes. */
function copyCurrentValue(present: ItemFields | null): ValueSlice | null {
  if (present === null) return null;
  const bytes = present.bytes.slice(present.valueStart, present.valueEnd);
  return { kind: present.kind, bytes, start: 0, end: bytes.length };
}
