/** The state of one watch on a stream, and the conversion of its changes to etcd events. */
import type { KeySpan } from "../model/txn";
import { type Key, type Revision, revision } from "../model/types";
import type { Watch, WatchedChange, WatchMessage } from "../model/watch";
import { keyToBytes, toEtcdKeyValue, toEtcdRevision, toKeySpan } from "./mapping";
import type { Draft, Message } from "./protocol/messages";

export type ChangesMessage = Extract<WatchMessage, { kind: "changes" }>;
type WatchResponse = Draft<"WatchResponse">;
type Event = Draft<"Event">;

const ZERO = new Uint8Array(1);

/** An empty key means the smallest possible key. */
export const watchedSpan = ({ key, range_end }: Message<"WatchCreateRequest">): KeySpan =>
  toKeySpan(key.length === 0 ? ZERO : key, range_end);

export class WatchedKeys {
  readonly span: KeySpan;
  /** Set once the watch has started. */
  watch: Watch | null = null;
  /** All changes before this revision have been sent. */
  next: Revision;
  /** Whether the node has closed the watch, so that it must be restarted. */
  needsRestart = false;
  /** Whether the watch has caught up with the store at least once. */
  hasCaughtUp = false;
  /** Collects the events of a revision that arrives in several messages. */
  readonly #events: Event[] = [];
  #isWithinFragments = false;
  /** How many events of `next` were sent as fragments, and how many to skip after a restart. */
  #sent = 0;
  #toSkip = 0;

  constructor(
    readonly id: number,
    readonly request: Message<"WatchCreateRequest">,
    next: Revision,
  ) {
    this.span = watchedSpan(request);
    this.next = next;
  }

  /**
   * Returns the response for a message, or null if there is nothing to send yet. All events of a
   * revision are sent together, unless the client accepts fragments.
   */
  toResponse(message: ChangesMessage): WatchResponse | null {
    const { fragment, filters } = this.request;
    const { changes, more, revision: at } = message;
    for (const change of changes) {
      if (filters.includes(change.item === null ? "NODELETE" : "NOPUT")) continue;
      if (this.#toSkip > 0) this.#toSkip--;
      else this.#events.push(toEvent(change, at));
    }
    if (!more) this.next = revisionAfter(at);
    if (more && !fragment) return null;
    if (this.#events.length === 0 && (more || !this.#isWithinFragments)) return null;
    this.#isWithinFragments = more;
    const events = this.#events.splice(0);
    this.#sent = more ? this.#sent + events.length : 0;
    return { watch_id: this.id, events, fragment: more };
  }

  /** Prepares for a restart, after which the node repeats revision `next` from its first change. */
  restart(): void {
    this.needsRestart = false;
    this.#events.length = 0;
    this.#toSkip = this.#sent;
  }
}

const toEvent = ({ item, key, previous }: WatchedChange, at: Revision): Event => ({
  type: item === null ? "DELETE" : "PUT",
  kv: item === null ? tombstone(key, at) : toEtcdKeyValue(item),
  prev_kv: previous && toEtcdKeyValue(previous),
});

const tombstone = (key: Key, at: Revision): Draft<"KeyValue"> => ({
  key: keyToBytes(key),
  mod_revision: toEtcdRevision(at),
});

/** Returns the total size of the values in a response. */
export const valueBytes = ({ events = [] }: WatchResponse): number =>
  events.reduce((sum, { kv, prev_kv }) => {
    return sum + (kv?.value?.length ?? 0) + (prev_kv?.value?.length ?? 0);
  }, 0);

/** The revision after `at`. */
export const revisionAfter = (at: Revision): Revision => revision(at + 1);
