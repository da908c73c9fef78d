/** Builds watch messages. Watchers that get the same changes in one turn share a message object. */

import type { Revision } from "../../model/types";
import type { WatchMessage } from "../../model/watch";
import type { ChangeReader } from "../../store/kv/change-reader";

export type ChangesMessage = Extract<WatchMessage, { kind: "changes" }>;

interface Part {
  readonly revision: Revision;
  /** Positions of the changes in the history. */
  readonly positions: readonly number[];
  readonly wantsPrevious: boolean;
  /** Whether these are the revision's last changes. */
  readonly isLast: boolean;
}

export class WatchMessages {
  /** Total size of the keys and values read so far. */
  bytes = 0;
  readonly #changes: ChangeReader;
  readonly #bytesMax: number;
  readonly #cache = new Map<string, ChangesMessage>();

  constructor(changes: ChangeReader, bytesMax: number) {
    this.#changes = changes;
    this.#bytesMax = bytesMax;
  }

  /** Returns a message with as many of the changes as fit, starting at the first. */
  of(part: Part): ChangesMessage {
    const { isLast, positions, revision, wantsPrevious } = part;
    const cacheKey = `${revision} ${positions} ${wantsPrevious} ${isLast}`;
    const message = this.#cache.get(cacheKey) ?? this.#make(part);
    this.#cache.set(cacheKey, message);
    return message;
  }

  #make({ isLast, positions, revision, wantsPrevious }: Part): ChangesMessage {
    const changes = [];
    let bytes = 0;
    for (const position of positions) {
      bytes += this.#changes.byteLengthAt(position, { wantsPrevious });
      if (bytes > this.#bytesMax && changes.length > 0) break;
      changes.push(this.#changes.read(position, { wantsPrevious }));
    }
    this.bytes += bytes;
    const more = !isLast || changes.length < positions.length;
    return { kind: "changes", revision, changes, more };
  }
}
