/** Builds watch messages. Watchers that get the same changes in one turn share a message object. */

import type { Revision } from "../../model/types";
import type { WatchMessage } from "../../model/watch";
import type { ChangeReader } from "../../store/kv/change-reader";

export type ChangesMessage = Extract<WatchMessage, { kind: "changes" }>;

export interface SizedMessage {
  readonly message: ChangesMessage;
  /** Total size of its keys and values. */
  readonly bytes: number;
}

/** Keeps messages for longer than one turn. */
interface MessageCache {
  getMessage(id: string): SizedMessage | undefined;
  addMessage(id: string, message: SizedMessage): void;
}

interface Part {
  readonly revision: Revision;
  /** Positions of the changes in the history. */
  readonly positions: readonly number[];
  readonly wantsPrevious: boolean;
  /** Whether these are the revision's last changes. */
  readonly isLast: boolean;
}

export class WatchMessages {
  /** Total size of the keys and values in the messages returned so far. */
  bytes = 0;
  readonly #changes: ChangeReader;
  readonly #bytesMax: number;
  readonly #cache = new Map<string, SizedMessage>();

  constructor(changes: ChangeReader, bytesMax: number) {
    this.#changes = changes;
    this.#bytesMax = bytesMax;
  }

  /** Returns a message with as many of the changes as fit, starting at the first. */
  of(part: Part, cache?: MessageCache): ChangesMessage {
    const { isLast, positions, revision, wantsPrevious } = part;
    const [first = 0] = positions;
    const isContiguous = positions.at(-1) === first + positions.length - 1;
    const listed = isContiguous ? `${first}+${positions.length}` : positions;
    const id = `${revision} ${listed} ${wantsPrevious} ${isLast}`;
    let sized = this.#cache.get(id) ?? cache?.getMessage(id);
    if (sized === undefined) {
      sized = this.#make(part);
      this.#cache.set(id, sized);
      cache?.addMessage(id, sized);
    }
    this.bytes += sized.bytes;
    return sized.message;
  }

  #make({ isLast, positions, revision, wantsPrevious }: Part): SizedMessage {
    const changes = [];
    let bytes = 0;
    for (const position of positions) {
      const size = this.#changes.byteLengthAt(position, { wantsPrevious });
      if (bytes + size > this.#bytesMax && changes.length > 0) break;
      bytes += size;
      changes.push(this.#changes.read(position, { wantsPrevious }));
    }
    const more = !isLast || changes.length < positions.length;
    return { message: { kind: "changes", revision, changes, more }, bytes };
  }
}
