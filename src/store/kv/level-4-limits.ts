/**
 * The limits on the work of one entry below `SLICED_APPLY_LEVEL`. Nodes of that release apply every
 * entry in one step. The limits decide the results of logged entries, so they must never change.
 */

import type { Sliced } from "../../base/sliced";
import { SLICED_APPLY_LEVEL } from "../../model/levels";
import type { KeySpan, TxnRefusal } from "../../model/txn";
import type { LeaseId } from "../../model/types";
import type { KeyId } from "./key-index";
import type { KvState } from "./kv-state";

/** The most keys that one entry deletes, that its conditions scan, and that one lease has. */
export const LEVEL_4_KEYS_MAX = 100_000;
/** A retained tombstone costs less than a live key, because the scan only skips it. */
const WEIGHT = { present: 10, deleted: 1 } as const;
const WEIGHT_MAX = LEVEL_4_KEYS_MAX * WEIGHT.present;

/** Counts the keys that one transaction visits. */
export class Level4Limits {
  readonly #state: KvState;
  /** The total weight of the keys that conditions have scanned and that deletes will remove. */
  #compared = 0;
  #deleted = 0;

  /** Returns null if the limits do not apply at the state's level. */
  static of(state: KvState): Level4Limits | null {
    return state.level < SLICED_APPLY_LEVEL ? new Level4Limits(state) : null;
  }

  private constructor(state: KvState) {
    this.#state = state;
  }

  get hasComparedTooMany(): boolean {
    return this.#compared > WEIGHT_MAX;
  }

  /** Counts a key or tombstone that a condition scans. Returns false if it exceeds the limit. */
  countCompared(id: KeyId): boolean {
    this.#compared += this.#computeWeight(id);
    return !this.hasComparedTooMany;
  }

  /** Counts the keys and tombstones in the span of a delete. */
  *countDeleted(span: KeySpan): Sliced<TxnRefusal | null> {
    for (const [, id] of this.#state.versions.retained(span)) {
      this.#deleted += this.#computeWeight(id);
      if (this.#deleted > WEIGHT_MAX) return "tooManyKeys";
      yield 1;
    }
    return null;
  }

  isLeaseFull(id: LeaseId): boolean {
    return this.#state.leases.keysOf(id).size >= LEVEL_4_KEYS_MAX;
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
}
