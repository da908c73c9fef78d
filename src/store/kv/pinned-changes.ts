/**
 * The changes of one revision, kept readable through a compaction. Nothing is copied: the versions
 * stay in the store, and cost extra memory only once a compaction would have freed them.
 */
import { assert } from "../../base/assert";
import type { Key, Revision } from "../../model/types";
import type { WatchedChange } from "../../model/watch";
import { NO_SLOT, type Slot } from "./item-memory";
import type { ChangesPin, KeyVersions } from "./key-versions";
import type { KvState } from "./kv-state";

export class PinnedChanges {
  readonly #currentState: () => KvState;
  /** Recognizes the pinned state, without keeping it in memory after a snapshot replaces it. */
  readonly #pinnedState: WeakSet<KvState>;
  readonly #pin: ChangesPin;
  readonly #start: number;
  readonly #slots: Uint32Array;
  #isReleased = false;

  /** The revision must be retained, and its changes must be at the positions [start, end). */
  constructor(
    currentState: () => KvState,
    { end, start }: { readonly start: number; readonly end: number },
    { revision, wantsPrevious }: { readonly revision: Revision; readonly wantsPrevious: boolean },
  ) {
    const state = currentState();
    assert(revision >= state.eventsFrom, "only a retained revision is pinned");
    this.#currentState = currentState;
    this.#pinnedState = new WeakSet([state]);
    this.#pin = { revision, wantsPrevious, heldBytes: 0 };
    state.versions.pinChanges(this.#pin);
    this.#start = start;
    this.#slots = new Uint32Array(end - start);
    for (let at = start; at < end; at++) this.#slots[at - start] = state.events.at(at);
  }

  /** The memory of the compacted versions that remain for this pin. */
  get heldBytes(): number {
    return this.#pin.heldBytes;
  }

  /** Returns null if a snapshot has replaced the state, or if it is released and compacted. */
  read(position: number): WatchedChange | null {
    const state = this.#currentState();
    if (!this.#pinnedState.has(state)) return null;
    if (this.#isReleased && this.#pin.revision < state.eventsFrom) return null;
    const slot = this.#slots[position - this.#start];
    assert(slot !== undefined, "the position belongs to the pinned revision");
    return readChange(state.versions, slot, this.#pin.wantsPrevious, true);
  }

  release(): void {
    this.#isReleased = true;
    this.#currentState().versions.unpinChanges(this.#pin);
  }
}

/** Returns the change that created the version in `slot`. */
export function readChange(
  versions: KeyVersions,
  slot: Slot,
  wantsPrevious: boolean,
  asBytes = false,
): WatchedChange {
  const key = versions.open(slot).key();
  const item = readItem(versions, slot, key, asBytes);
  const previous = wantsPrevious ? readItem(versions, versions.before(slot), key, asBytes) : null;
  return { key, item, previous };
}

function readItem(
  versions: KeyVersions,
  slot: Slot,
  key: Key,
  asBytes: boolean,
): WatchedChange["item"] {
  if (slot === NO_SLOT) return null;
  const item = versions.open(slot);
  return item.isTombstone ? null : item.toKeyValue(key, asBytes);
}
