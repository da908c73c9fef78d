/**
 * The large revisions that front ends are sending from the history. All readers of a revision share
 * one pin, so it counts once, and only after a compaction. A reader may take any time while these
 * remains fit into `bytesMax`. Beyond that, the revision that was read longest ago is dropped. As
 * in the other budgets, one revision may overdraw, so that any size is delivered.
 */
import { compacted } from "../../model/errors";
import type { Revision } from "../../model/types";
import type { PinnedRevision } from "../../model/watch";
import type { ChangeReader } from "../../store/kv/change-reader";
import type { PinnedChanges } from "../../store/kv/pinned-changes";
import type { Clock } from "../runtime/clock";

interface SharedPin {
  readonly id: string;
  readonly changes: PinnedChanges;
  readonly readers: Set<{ readonly onLost: () => void }>;
  /** The value of `#readCount` when it was last read. */
  lastRead: number;
}

export class PinnedRevisions {
  readonly #pins = new Map<string, SharedPin>();
  #readCount = 0;
  #isSweeping = false;

  constructor(
    private readonly changes: ChangeReader,
    private readonly clock: Pick<Clock, "defer">,
    private readonly bytesMax: number,
  ) {}

  /** `onLost` is called at most once, if the revision becomes unreadable before its release. */
  pin(revision: Revision, wantsPrevious: boolean, onLost: () => void): PinnedRevision {
    const id = `${revision} ${wantsPrevious}`;
    const pin = this.#pins.getOrInsertComputed(id, () => ({
      id,
      changes: this.changes.pin(revision, { wantsPrevious }),
      readers: new Set(),
      lastRead: ++this.#readCount,
    }));
    const reader = { onLost };
    pin.readers.add(reader);
    return {
      read: (position) => {
        pin.lastRead = ++this.#readCount;
        const change = pin.changes.read(position);
        if (change !== null) return change;
        this.#drop(pin);
        const detail = `revision ${revision} was compacted before the client read it`;
        throw compacted(detail, this.changes.oldestRevision);
      },
      release: () => {
        if (pin.readers.delete(reader) && pin.readers.size === 0) this.#drop(pin);
      },
    };
  }

  /** Must be called after each entry, because any entry can free compacted history. */
  enforceLimit(): void {
    while (this.#pins.size > 1) {
      let [totalBytes, largestBytes] = [0, 0];
      let idlest: SharedPin | null = null;
      for (const pin of this.#pins.values()) {
        const { heldBytes } = pin.changes;
        totalBytes += heldBytes;
        largestBytes = Math.max(largestBytes, heldBytes);
        if (heldBytes > 0 && pin.lastRead < (idlest?.lastRead ?? Infinity)) idlest = pin;
      }
      if (idlest === null || totalBytes - largestBytes < this.bytesMax) return;
      this.#drop(idlest);
    }
  }

  /** Must be called when a snapshot replaces the state. */
  clear(): void {
    for (const pin of [...this.#pins.values()]) this.#drop(pin);
  }

  #drop(pin: SharedPin): void {
    if (this.#pins.get(pin.id) !== pin) return;
    this.#pins.delete(pin.id);
    pin.changes.release();
    if (pin.changes.heldBytes > 0 && !this.#isSweeping) this.#sweep();
    const readers = [...pin.readers];
    pin.readers.clear();
    for (const { onLost } of readers) onLost();
  }

  /** Frees the released versions over several turns, between which they would otherwise stay. */
  #sweep(): void {
    this.#isSweeping = true;
    this.clock.defer(() => {
      this.#isSweeping = false;
      if (this.changes.sweep()) this.#sweep();
    });
  }
}
