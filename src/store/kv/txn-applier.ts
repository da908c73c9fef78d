/**
 * Applies a transaction. It evaluates the conditions on the current state, validates the chosen
 * branch as a whole, and then runs its operations in order. Each one sees the effects of earlier
 * ones. Conditions and deletes can cover any number of keys, so the work is sliced.
 */

import { assert } from "../../base/assert";
import type { Sliced } from "../../base/sliced";
import { type ValueSlice, valueInPlace } from "../../codec/commands";
import { WRITE_ONCE_LEVEL } from "../../model/levels";
import { isDelete, isKeyWrite, OPERATION_KINDS } from "../../model/operation-kinds";
import { SpanSet } from "../../model/span-set";
import {
  type Compare,
  type IncrementOperation,
  isWithin,
  KEEP_TTL,
  type KeySpan,
  type MoveOperation,
  type Operation,
  overlaps,
  type PutOperation,
  spanOfPrefix,
  type TouchOperation,
  type Txn,
  type TxnRefusal,
} from "../../model/txn";
import { type Key, type LeaseId, NO_LEASE, type Revision, revision } from "../../model/types";
import { addToCounter, encodeCounter } from "./counters";
import { type ItemFields, NO_DEADLINE } from "./item-bytes";
import { NO_SLOT } from "./item-memory";
import { deadlineAfter, deadlineAfterPut, isDue } from "./key-expiry";
import { type KeyId, NO_KEY } from "./key-index";
import type { KvState } from "./kv-state";
import { Level4Limits } from "./level-4-limits";
import { type MovePlan, planMoves } from "./move-plan";
import { countKeys } from "./reads";

export interface TxnOutcome {
  readonly refusal: TxnRefusal | null;
  readonly path: string;
  readonly changes: number;
  /** See `CommandResult`. */
  readonly returned: readonly number[];
}

/** An operation of a chosen branch, after nested transactions are flattened. */
type Step = Exclude<Operation, { op: "txn" }>;

/** What an operation decides about the version that it adds. */
interface Contents {
  readonly key: Key;
  readonly value: ValueSlice | null;
  readonly lease: LeaseId;
  readonly deadlineMs: number;
}

export class TxnApplier {
  readonly #state: KvState;
  /** The revision that the conditions read. */
  readonly #before: Revision;
  /** The revision of all changes that the transaction makes. */
  readonly #at: Revision;
  readonly #limits: Level4Limits | null;
  readonly #steps: Step[] = [];
  readonly #returned: number[] = [];
  #path = "";
  #changes = 0;

  constructor(state: KvState) {
    this.#state = state;
    this.#before = state.currentRevision;
    this.#at = revision(state.currentRevision + 1);
    this.#limits = Level4Limits.of(state);
  }

  /** Only a read-only transaction may run beside other entries, and its revision must be pinned. */
  *run(txn: Txn): Sliced<TxnOutcome> {
    const steps = this.#steps;
    yield* this.#selectSteps(txn);
    let refusal: TxnRefusal | null = this.#limits?.hasComparedTooMany ? "tooManyKeys" : null;
    if (this.#state.level >= WRITE_ONCE_LEVEL && writesKeyTwice(steps)) refusal = "keyWrittenTwice";
    for (const step of steps) {
      if (step.op !== "delete") refusal ??= this.#validateStep(step);
      else if (this.#limits !== null) refusal ??= yield* this.#limits.countDeleted(step);
    }
    if (refusal !== null) return { refusal, path: this.#path, changes: 0, returned: [] };
    const hasMoves = steps.some(({ op }) => op === "move");
    const plans = hasMoves ? yield* planMoves(this.#state, this.#before, steps) : null;
    for (const step of steps) {
      if (step.op === "put") this.#put(step);
      else if (step.op === "touch") this.#touch(step);
      else if (step.op === "increment") this.#increment(step);
      else if (step.op === "delete") yield* this.#delete(step);
      else if (step.op === "move") yield* this.#move(step, plans?.shift());
      else step.op satisfies "range";
    }
    return { refusal, path: this.#path, changes: this.#changes, returned: this.#returned };
  }

  *#selectSteps(txn: Txn): Sliced<void> {
    let succeeded = true;
    for (const compare of txn.compares) {
      succeeded =
        compare.end === null
          ? satisfiesCompare(this.#read(this.#state.versions.idOf(compare.key)), compare)
          : yield* this.#holdsForRange(compare);
      if (!succeeded) break;
    }
    this.#path += succeeded ? "1" : "0";
    for (const operation of succeeded ? txn.success : txn.failure) {
      if (operation.op === "txn") yield* this.#selectSteps(operation);
      else this.#steps.push(operation);
    }
  }

  *#holdsForRange(compare: Compare): Sliced<boolean> {
    const { versions } = this.#state;
    const limits = this.#limits;
    if (compare.target === "count" && limits === null) {
      return permitsCount(yield* countKeys(this.#state, compare, this.#before), compare);
    }
    const { operand } = compare;
    const units = operand instanceof Uint8Array ? 1 + (operand.length >> 10) : 1;
    let count = 0;
    const keys =
      limits === null ? versions.live(compare, this.#before) : versions.retained(compare);
    for (const [, id] of keys) {
      if (limits !== null && !limits.countCompared(id)) return false;
      const item = this.#read(id);
      if (item !== null && !permitsKey(item, compare)) return false;
      if (item !== null) count++;
      yield units;
    }
    return permitsCount(count, compare);
  }

  #validateStep(step: Exclude<Step, { op: "delete" }>): TxnRefusal | null {
    switch (step.op) {
      case "put": {
        const present = this.#read(this.#state.versions.idOf(step.key));
        const keeps = step.value === null || step.lease === null;
        if (keeps && present === null) return "keyNotFound";
        return step.lease && step.lease !== present?.lease ? this.#validateLease(step.lease) : null;
      }
      case "touch":
      case "move":
        return null;
      case "increment": {
        const sum = addToCounter(this.#readCounter(this.#state.versions.idOf(step.key)), step.by);
        return typeof sum === "number" ? null : sum;
      }
      case "range": {
        const { revision } = step.options;
        if (revision > this.#before) return "futureRevision";
        return revision > 0 && revision < this.#state.compactedRevision ? "compacted" : null;
      }
    }
  }

  /** Returns the reason why no further key can be attached to the lease, or null. */
  #validateLease(id: LeaseId): TxnRefusal | null {
    if (this.#state.leases.get(id) === undefined) return "leaseNotFound";
    return this.#limits?.isLeaseFull(id) ? "leaseIsFull" : null;
  }

  #put({ key, lease, ttl = lease === null ? KEEP_TTL : undefined, value }: PutOperation): void {
    const state = this.#state;
    const id = state.versions.idOf(key);
    const present = state.currentVersion(id);
    this.#addVersion(id, present, {
      key,
      value: value === null ? copyCurrentValue(present) : valueInPlace(value),
      lease: lease ?? present?.lease ?? NO_LEASE,
      deadlineMs: ttl === undefined ? NO_DEADLINE : deadlineAfterPut(state, present, ttl),
    });
  }

  /** Like the renewal of a lease, it also saves a key that is due but not deleted yet. */
  #touch({ key, ttlMs }: TouchOperation): void {
    const exists = this.#read(this.#state.versions.idOf(key)) !== null;
    this.#returned.push(Number(exists));
    if (!exists) return;
    this.#put({ op: "put", key, value: null, lease: null, ttl: ttlMs, wantsPrevious: false });
  }

  #increment({ by, key, ttlMs }: IncrementOperation): void {
    const id = this.#state.versions.idOf(key);
    const counter = this.#readCounter(id);
    const sum = addToCounter(counter, by);
    assert(typeof sum === "number", "an increment is validated before any step runs");
    this.#returned.push(sum);
    const newDeadlineMs = ttlMs === null ? NO_DEADLINE : deadlineAfter(this.#state, ttlMs);
    this.#addVersion(id, counter, {
      key,
      value: encodeCounter(counter, sum),
      lease: counter?.lease ?? NO_LEASE,
      deadlineMs: counter?.deadlineMs ?? newDeadlineMs,
    });
  }

  /**
   * A counter that is due counts as absent. Otherwise the first increments of a new window would be
   * added to the old one, and be deleted with it.
   */
  #readCounter(id: KeyId): ItemFields | null {
    const item = this.#read(id);
    return item === null || isDue(this.#state, item) ? null : item;
  }

  /** Adds the version that follows `previous`. If that is null, the key counts as created. */
  #addVersion(
    id: KeyId,
    previous: ItemFields | null,
    { deadlineMs, key, lease, value }: Contents,
  ): void {
    const createRevision = previous?.createRevision ?? this.#at;
    const version = (previous?.version ?? 0) + 1;
    const modRevision = this.#at;
    this.#state.put(id, { key, value, createRevision, modRevision, version, lease, deadlineMs });
    this.#changes++;
  }

  *#delete(span: KeySpan): Sliced<void> {
    const state = this.#state;
    for (const [key, id] of state.versions.live(span, null)) {
      state.remove(id, key, this.#at);
      this.#changes++;
      state.changedKeys ??= this;
      yield 1;
    }
  }

  /** The new key counts as created. It keeps the deadline. */
  *#move({ value }: MoveOperation, plan: MovePlan | undefined): Sliced<void> {
    assert(plan !== undefined, "every move has a plan");
    const state = this.#state;
    const newValue = value === null ? null : valueInPlace(value);
    for (const { from, to } of plan.moves) {
      const id = state.versions.idOf(from);
      const source = state.currentVersion(id);
      assert(source !== null, "no other operation writes a key that is moved");
      const { deadlineMs } = source;
      const moved = newValue ?? copyCurrentValue(source);
      const contents = { key: to, value: moved, lease: NO_LEASE, deadlineMs };
      state.remove(id, from, this.#at);
      this.#changes++;
      this.#addVersion(state.versions.idOf(to), null, contents);
      state.changedKeys ??= this;
      yield 2;
    }
  }

  /** Whether the chosen branch may change a key of the span. */
  touches(span: KeySpan): boolean {
    return this.#steps.some((step) => {
      if (isKeyWrite(step)) return isWithin(step.key, span);
      if (step.op === "move" && overlaps(spanOfPrefix(step.to), span)) return true;
      return OPERATION_KINDS[step.op].effect !== "none" && overlaps(step, span);
    });
  }

  /** Returns the version of a key before the transaction, or null if it did not exist. */
  #read(id: KeyId): ItemFields | null {
    const { versions } = this.#state;
    const slot = id === NO_KEY ? NO_SLOT : versions.at(id, this.#before);
    const item = slot === NO_SLOT ? null : versions.open(slot);
    return item === null || item.isTombstone ? null : item;
  }
}

/**
 * A revision has one version of each key. Requests are validated before they are proposed, but the
 * store does not depend on that. Deletes may overlap.
 */
function writesKeyTwice(steps: readonly Step[]): boolean {
  if (steps.length < 2) return false;
  const keys = steps.flatMap((step) => (isKeyWrite(step) ? [step.key] : []));
  if (keys.length > 1 && new Set(keys).size < keys.length) return true;
  const deleted = new SpanSet();
  for (const step of steps) if (isDelete(step)) deleted.add(step);
  return keys.some((key) => deleted.has(key));
}

/** Whether a key's current version satisfies the comparison. */
export function satisfiesCompare(
  item: ItemFields | null,
  { operand, relation, target }: Compare,
): boolean {
  const order = compareTarget(item, target, operand);
  return order !== null && hasRelation(order, relation);
}

/** A condition on a span holds if it permits each of its keys, and then their number. */
export const permitsKey = (item: ItemFields, compare: Compare): boolean =>
  compare.target === "count" || satisfiesCompare(item, compare);

export const permitsCount = (count: number, compare: Compare): boolean =>
  compare.target === "count"
    ? hasRelation(count - Number(compare.operand), compare.relation)
    : count > 0 || satisfiesCompare(null, compare);

function hasRelation(order: number, relation: Compare["relation"]): boolean {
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
    case "count":
      return compareNumbers(item === null ? 0 : 1, operand);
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
