/**
 * Reads the retained changes in order, for watches. The position of a change stays valid until a
 * snapshot replaces the state.
 */
import type { KeySpan } from "../../model/txn";
import { type Key, type Revision, revision } from "../../model/types";
import type { WatchedChange } from "../../model/watch";
import { NO_SLOT } from "./item-memory";
import type { KvState } from "./kv-state";
import { PinnedChanges, readChange } from "./pinned-changes";

interface ReadOptions {
  readonly wantsPrevious: boolean;
}

export class ChangeReader {
  readonly #state: () => KvState;

  constructor(state: () => KvState) {
    this.#state = state;
  }

  /** The oldest revision whose changes are all retained. */
  get oldestRevision(): Revision {
    return this.#state().eventsFrom;
  }
  /** The position of the oldest change that can still be read. */
  get first(): number {
    return this.#state().events.first;
  }
  /** The position that the next change will get. An unfinished entry does not count. */
  get end(): number {
    const { events, unfinished } = this.#state();
    return unfinished?.firstEvent ?? events.end;
  }

  /** False only if the entry that was just applied changed no key of the span. */
  lastEntryMayTouch(span: KeySpan): boolean {
    return this.#state().changedKeys?.touches(span) ?? true;
  }

  /** Returns the position of the first change at or after `revision`. */
  find(revision: Revision): number {
    const { events } = this.#state();
    let low = events.first;
    let high = this.end;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (this.revisionAt(middle) < revision) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  revisionAt(position: number): Revision {
    const { events, versions } = this.#state();
    return versions.revisionOf(events.at(position));
  }

  keyAt(position: number): Key {
    const { events, versions } = this.#state();
    return versions.open(events.at(position)).key();
  }

  isDeleteAt(position: number): boolean {
    const { events, versions } = this.#state();
    return versions.open(events.at(position)).isTombstone;
  }

  /** Returns the total size of the keys and values that `read` would return. */
  byteLengthAt(position: number, { wantsPrevious }: ReadOptions): number {
    const { events, versions } = this.#state();
    const slot = events.at(position);
    const previous = wantsPrevious ? versions.before(slot) : NO_SLOT;
    const previousBytes = previous === NO_SLOT ? 0 : versions.open(previous).byteLength;
    return versions.open(slot).byteLength + previousBytes;
  }

  read(position: number, { wantsPrevious }: ReadOptions): WatchedChange {
    const { events, versions } = this.#state();
    return readChange(versions, events.at(position), wantsPrevious);
  }

  /** Keeps the changes of a retained revision readable until they are released. */
  pin(at: Revision, { wantsPrevious }: ReadOptions): PinnedChanges {
    const positions = { start: this.find(at), end: this.find(revision(at + 1)) };
    return new PinnedChanges(this.#state, positions, { revision: at, wantsPrevious });
  }

  /** Frees some of the versions that released pins held. Returns whether more remain. */
  sweep(): boolean {
    return this.#state().versions.sweep();
  }
}
