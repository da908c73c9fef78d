/**
 * Selects the keys that the moves of a transaction take. A move renames the first `limit` keys of a
 * range, which is how a worker claims jobs. With the prefix `ready/`, `strip: 1`, `to: "active/"`,
 * `lookup: "jobs/"` and `limit: 1`:
 *
 *     key          new name    lookup    plan
 *     ready/1/a    active/a    jobs/a    skipped, because jobs/a does not exist
 *     ready/2/b    active/b    jobs/b    moved, and jobs/b is returned with it
 *     ready/3/c                          `next`, because the limit is reached
 *
 * A move never overwrites or loses a key, and never fails. It also skips a key if the new name is
 * taken, if the key has a lease or a value other than `where`, or if another operation writes it.
 *
 * Like a condition, the selection reads only the state before the transaction. So the cached result
 * needs no list of keys: a node that computes the results repeats the selection on the history.
 */

import { compareBytes } from "../../base/bytes";
import type { Sliced } from "../../base/sliced";
import { KEY_BYTES_MAX, MOVE_BYTES_MAX, MOVE_SKIPS_MAX } from "../../model/limits";
import { isDelete, isKeyWrite } from "../../model/operation-kinds";
import { SpanSet } from "../../model/span-set";
import type { MoveOperation, Operation } from "../../model/txn";
import { valueBytes } from "../../model/txn-summary";
import { type Key, NO_LEASE, type Revision } from "../../model/types";
import type { ItemFields } from "./item-bytes";
import type { KeyId } from "./key-index";
import type { KvState } from "./kv-state";
import { openLive, versionAt } from "./reads";

export interface KeyMove {
  readonly from: Key;
  readonly to: Key;
  readonly lookup: Key | null;
}

export interface MovePlan {
  readonly moves: readonly KeyMove[];
  /** The first key of the range that was neither moved nor skipped. */
  readonly next: Key | null;
}

/**
 * The plans of the last transaction with moves that created a revision, `at`. Its results are
 * usually read next, which then needs no second selection.
 */
export const lastPlans = new WeakMap<
  KvState,
  { readonly at: Revision; readonly plans: readonly MovePlan[] }
>();

/** Plans the moves among the operations of the chosen branches, in their order. */
export function* planMoves(
  state: KvState,
  before: Revision,
  steps: readonly Operation[],
): Sliced<MovePlan[]> {
  const planner = new MovePlanner(state, before, steps);
  const plans: MovePlan[] = [];
  for (const step of steps) if (step.op === "move") plans.push(yield* planner.plan(step));
  return plans;
}

export class MovePlanner {
  readonly #state: KvState;
  readonly #before: Revision;
  /** What the other operations may write, and the keys of the moves so far. */
  readonly #written = new SpanSet();
  /** The size of the results so far. */
  #resultBytes = 0;

  constructor(state: KvState, before: Revision, steps: readonly Operation[]) {
    this.#state = state;
    this.#before = before;
    for (const step of steps) {
      if (isDelete(step)) this.#written.add(step);
      else if (isKeyWrite(step)) this.#written.add({ key: step.key, end: null });
    }
  }

  *plan(operation: MoveOperation): Sliced<MovePlan> {
    const moves: KeyMove[] = [];
    const { limit, lookup, to, value, where } = operation;
    const comparedBytes = to.length + (lookup?.length ?? 0) + (where?.length ?? 0);
    const newValueBytes = value === null ? null : valueBytes(value);
    let skips = 0;
    for (const [from, id] of this.#state.versions.live(operation, this.#before)) {
      // Long keys take more work, so they also count more toward the limit of skips.
      const units = 1 + ((from.length + comparedBytes) >> 10);
      const exists = this.#read(from, id) !== null;
      if (!exists) {
        yield units;
        continue;
      }
      if (moves.length >= limit || skips >= MOVE_SKIPS_MAX) return { moves, next: from };
      const move = nameMove(operation, from);
      const bytes = move === null ? null : this.#measureIfMovable(move, id, where, newValueBytes);
      if (move === null || bytes === null) {
        skips += units;
      } else {
        if (!this.#hasSpaceFor(bytes)) return { moves, next: from };
        this.#reserve(move, bytes);
        moves.push(move);
      }
      yield units;
    }
    return { moves, next: null };
  }

  /** Whether a key is absent and stays so, unless a move creates it. */
  isFree(key: Key): boolean {
    return !this.#written.has(key) && this.#read(key) === null;
  }

  /** Returns the size of a move's result, or null if the key must be skipped. */
  #measureIfMovable(
    { from, lookup, to }: KeyMove,
    id: KeyId,
    where: Uint8Array | null,
    newValueBytes: number | null,
  ): number | null {
    if (this.#written.has(from) || !this.isFree(to)) return null;
    const source = this.#read(from, id);
    // Attaching a key to a lease needs rights to that lease, which a move does not check.
    if (source === null || source.lease !== NO_LEASE) return null;
    const present = source.bytes.subarray(source.valueStart, source.valueEnd);
    if (where !== null && compareBytes(present, where) !== 0) return null;
    const bytes = from.length + to.length + (newValueBytes ?? present.length);
    if (lookup === null) return bytes;
    const found = this.#written.has(lookup) ? null : this.#read(lookup);
    return found === null ? null : bytes + found.byteLength;
  }

  /** Whether the results stay within their size limit. The first key always fits. */
  #hasSpaceFor(bytes: number): boolean {
    return this.#resultBytes === 0 || this.#resultBytes + bytes <= MOVE_BYTES_MAX;
  }

  #reserve({ from, to }: KeyMove, bytes: number): void {
    this.#resultBytes += bytes;
    for (const key of [from, to]) this.#written.add({ key, end: null });
  }

  /** The fields are valid until the next read. */
  #read(key: Key, id = this.#state.versions.idOf(key)): ItemFields | null {
    return openLive(this.#state, versionAt(this.#state, key, id, this.#before));
  }
}

/** Returns null if the key has too few segments, or if its new name is not a valid key. */
function nameMove({ lookup, prefixLength, strip, to }: MoveOperation, from: Key): KeyMove | null {
  let start = prefixLength;
  for (let left = strip; left > 0; left--) {
    start = from.indexOf("/", start) + 1;
    if (start === 0) return null;
  }
  const rest = from.slice(start);
  const length = to.length + rest.length;
  if (length === 0 || length > KEY_BYTES_MAX) return null;
  return {
    from,
    to: (to + rest) as Key,
    lookup: lookup === null ? null : ((lookup + rest) as Key),
  };
}
