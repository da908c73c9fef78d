/**
 * Lists the keys of a lease as of one revision, while later entries attach and detach keys.
 *
 * A lease knows only its current keys. The scan therefore visits those, and then the keys that were
 * detached meanwhile. It lists a key if its version at the revision has the lease.
 */
import { LazySequence, type Sequence } from "../../base/sequence";
import type { Sliced } from "../../base/sliced";
import type { Key, LeaseId } from "../../model/types";
import { NO_SLOT, type Slot } from "./item-memory";
import type { KeyId } from "./key-index";
import type { ReadView } from "./read-view";

export interface LeaseKeysQuery {
  readonly lease: LeaseId;
  readonly keysMax: number;
  /** Selects the keys to list. null selects all. */
  readonly filter: ((key: Key) => boolean) | null;
  /** Whether `count` covers only the selected keys, which takes a scan of all. */
  readonly countsSelected: boolean;
}

export interface LeaseKeys {
  readonly count: number;
  readonly byteLength: number;
  /** Each key is copied when it is accessed. */
  readonly keys: Sequence<Key>;
}

/** Its first step must run before another entry is applied, or it could miss a detached key. */
export function* findLeaseKeys(view: ReadView, query: LeaseKeysQuery): Sliced<LeaseKeys> {
  const { countsSelected, filter, keysMax, lease } = query;
  const { leases, versions } = view.state;
  const total = leases.keysOf(lease).size;
  const slots: Slot[] = [];
  let selected = 0;
  let byteLength = 0;
  for (const slot of attachedSlots(view, lease)) {
    if (!countsSelected && slots.length >= keysMax) break;
    if (slot !== NO_SLOT && (filter === null || filter(versions.open(slot).key()))) {
      if (++selected <= keysMax) {
        const { keyEnd, keyStart } = versions.open(slot);
        slots.push(slot);
        byteLength += keyEnd - keyStart;
      }
    }
    yield 1;
  }
  return { count: countsSelected ? selected : total, byteLength, keys: keysAt(view, slots) };
}

const keysAt = (view: ReadView, slots: readonly Slot[]): Sequence<Key> =>
  new LazySequence(slots.length, (at) => view.state.versions.open(slots[at] ?? NO_SLOT).key());

/** Yields the version of each key of the lease once, and `NO_SLOT` for work without a result. */
function* attachedSlots({ revision, state }: ReadView, lease: LeaseId): Generator<Slot, void> {
  const { leases, versions } = state;
  const seen = new IdSet();
  const visit = (id: KeyId): Slot => {
    const slot = seen.add(id) ? versions.at(id, revision) : NO_SLOT;
    return slot !== NO_SLOT && versions.open(slot).lease === lease ? slot : NO_SLOT;
  };
  const detached: KeyId[] = [];
  const stopRecording = leases.recordDetached(lease, detached);
  try {
    // Keys that are attached later come last, so the original ones are among the first `left`.
    let left = leases.keysOf(lease).size;
    for (const id of leases.keysOf(lease)) {
      if (left-- === 0) break;
      yield visit(id);
    }
  } finally {
    stopRecording();
  }
  for (const id of detached) yield visit(id);
}

/** A set of key IDs as sparse bit fields, which stays small for any number of keys. */
class IdSet {
  readonly #words = new Map<number, number>();

  /** Returns false if the ID was already present. */
  add(id: KeyId): boolean {
    const word = this.#words.get(id >>> 5) ?? 0;
    const bit = 1 << (id & 31);
    this.#words.set(id >>> 5, word | bit);
    return (word & bit) === 0;
  }
}
