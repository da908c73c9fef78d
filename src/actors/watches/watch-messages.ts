/** Makes messages to watchers. All that are told the same in a turn share one message. */

import type { Revision } from "../../model/types";
import type { WatchMessage } from "../../model/watch";
import type { ChangeReader } from "../../store/kv/change-reader";

export type ChangesMessage = Extract<WatchMessage, { kind: "changes" }>;

interface Part {
  readonly revision: Revision;
  /** Where its changes stand in the history. */
  readonly places: readonly number[];
  readonly wantsPrevious: boolean;
  /** Whether these are all that is left of the revision. */
  readonly isLast: boolean;
}

export class WatchMessages {
  /** Of the keys and values that were read. */
  bytes = 0;
  readonly #changes: ChangeReader;
  readonly #bytesMax: number;
  readonly #made = new Map<string, ChangesMessage>();

  constructor(changes: ChangeReader, bytesMax: number) {
    this.#changes = changes;
    this.#bytesMax = bytesMax;
  }

  /** As many of the changes as a message takes, from the first on. */
  of(part: Part): ChangesMessage {
    const { isLast, places, revision, wantsPrevious } = part;
    const name = `${revision} ${places} ${wantsPrevious} ${isLast}`;
    const made = this.#made.get(name) ?? this.#make(part);
    this.#made.set(name, made);
    return made;
  }

  #make({ isLast, places, revision, wantsPrevious }: Part): ChangesMessage {
    const changes = [];
    let bytes = 0;
    for (const place of places) {
      bytes += this.#changes.byteLengthAt(place, { wantsPrevious });
      if (bytes > this.#bytesMax && changes.length > 0) break;
      changes.push(this.#changes.read(place, { wantsPrevious }));
    }
    this.bytes += bytes;
    const more = !isLast || changes.length < places.length;
    return { kind: "changes", revision, changes, more };
  }
}
