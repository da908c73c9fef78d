/**
 * The changes that are kept, in the order in which they were made, for those who watch. A change
 * has a place among them, which stays the same until another state is taken over.
 */
import type { Key, Revision } from "../../model/types";
import type { WatchedChange } from "../../model/watch";
import { NO_SLOT, type Slot } from "./item-memory";
import type { KvState } from "./kv-state";

interface ChangeForm {
  readonly wantsPrevious: boolean;
}

export class ChangeReader {
  readonly #state: () => KvState;

  constructor(state: () => KvState) {
    this.#state = state;
  }

  /** The oldest revision whose changes are all kept. */
  get oldestRevision(): Revision {
    return this.#state().eventsFrom;
  }
  /** The place of the next change. */
  get end(): number {
    return this.#state().events.end;
  }

  /** The place of the first change of `revision`, or of a later one. */
  find(revision: Revision): number {
    const { events } = this.#state();
    let low = events.first;
    let high = events.end;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (this.revisionAt(middle) < revision) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  revisionAt(place: number): Revision {
    const { events, versions } = this.#state();
    return versions.revisionOf(events.at(place));
  }

  keyAt(place: number): Key {
    const { events, versions } = this.#state();
    return versions.open(events.at(place)).key();
  }

  /** Of the keys and values that `read` answers. Units: bytes. */
  byteLengthAt(place: number, { wantsPrevious }: ChangeForm): number {
    const { events, versions } = this.#state();
    const slot = events.at(place);
    const previous = wantsPrevious ? versions.before(slot) : NO_SLOT;
    const previousBytes = previous === NO_SLOT ? 0 : versions.open(previous).byteLength;
    return versions.open(slot).byteLength + previousBytes;
  }

  read(place: number, { wantsPrevious }: ChangeForm): WatchedChange {
    const { events, versions } = this.#state();
    const slot = events.at(place);
    const key = versions.open(slot).key();
    const item = this.#itemOf(slot, key);
    const previous = wantsPrevious ? this.#itemOf(versions.before(slot), key) : null;
    return { key, item, previous };
  }

  #itemOf(slot: Slot, key: Key): WatchedChange["item"] {
    if (slot === NO_SLOT) return null;
    const item = this.#state().versions.open(slot);
    return item.isTombstone ? null : item.toKeyValue(key);
  }
}
