/** One watch of a stream: what it asks for, how far it has come, and its events as etcd's. */
import type { KeySpan } from "../model/txn";
import { type Key, type Revision, revision } from "../model/types";
import type { Watch, WatchedChange, WatchMessage } from "../model/watch";
import { bytesOf, keyValueOf, spanOf, toEtcd } from "./mapping";
import type { Draft, Message } from "./protocol/messages";

export type ChangesMessage = Extract<WatchMessage, { kind: "changes" }>;
type Answer = Draft<"WatchResponse">;
type Event = Draft<"Event">;

const ZERO = new Uint8Array(1);

/** An empty key stands for the first one. */
export const watchedSpan = ({ key, range_end }: Message<"WatchCreateRequest">): KeySpan =>
  spanOf(key.length === 0 ? ZERO : key, range_end);

export class WatchedKeys {
  readonly span: KeySpan;
  /** Set once the watch has begun. */
  watch: Watch | null = null;
  /** Everything before this revision was told. */
  next: Revision;
  /** Whether the node has ended it, so that it has to begin anew. */
  isOver = false;
  /** Whether it has told everything up to some present revision. */
  hasCaughtUp = false;
  /** Of a revision that comes in several messages. */
  readonly #events: Event[] = [];
  #isWithinFragments = false;
  /** Events of `next` that were sent in fragments, and how many of them are still told again. */
  #sent = 0;
  #repeated = 0;

  constructor(
    readonly id: number,
    readonly request: Message<"WatchCreateRequest">,
    next: Revision,
  ) {
    this.span = watchedSpan(request);
    this.next = next;
  }

  /**
   * What is to be sent of a message; null for nothing. All events of a revision travel together
   * unless the client takes them in fragments.
   */
  answerTo(message: ChangesMessage): Answer | null {
    const { fragment, filters } = this.request;
    const { changes, more, revision: at } = message;
    for (const change of changes) {
      if (filters.includes(change.item === null ? "NODELETE" : "NOPUT")) continue;
      if (this.#repeated > 0) this.#repeated--;
      else this.#events.push(eventOf(change, at));
    }
    if (!more) this.next = nextOf(at);
    if (more && !fragment) return null;
    if (this.#events.length === 0 && (more || !this.#isWithinFragments)) return null;
    this.#isWithinFragments = more;
    const events = this.#events.splice(0);
    this.#sent = more ? this.#sent + events.length : 0;
    return { watch_id: this.id, events, fragment: more };
  }

  /** Whatever came of the next revision is told again, from its first change on. */
  restart(): void {
    this.isOver = false;
    this.#events.length = 0;
    this.#repeated = this.#sent;
  }
}

const eventOf = ({ item, key, previous }: WatchedChange, at: Revision): Event => ({
  type: item === null ? "DELETE" : "PUT",
  kv: item === null ? tombstoneOf(key, at) : keyValueOf(item),
  prev_kv: previous && keyValueOf(previous),
});

const tombstoneOf = (key: Key, at: Revision): Draft<"KeyValue"> => ({
  key: bytesOf(key),
  mod_revision: toEtcd(at),
});

/** The size of the values in an answer. */
export const valueBytes = ({ events = [] }: Answer): number =>
  events.reduce((sum, { kv, prev_kv }) => {
    return sum + (kv?.value?.length ?? 0) + (prev_kv?.value?.length ?? 0);
  }, 0);

/** The revision after `at`. */
export const nextOf = (at: Revision): Revision => revision(at + 1);
