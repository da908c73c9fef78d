/** The in-memory history of a node's state transitions, and a cursor for streaming it. */
import type { TransitionCause } from "../model/causes";
import { compacted } from "../model/errors";
import type { NodeId, Term } from "../model/types";
import type { WatcherCursor, WatcherMessage } from "./watchers";

export interface Transition {
  /** Sequence number. It keeps increasing across restarts. */
  readonly seq: number;
  readonly node: NodeId;
  /** `raft`, `replicator/2`, `link/2`, `acceptance/2`, `compaction`, `membership`, `recovery`. */
  readonly machine: string;
  /** A dotted state path, or null if the machine has just started. */
  readonly from: string | null;
  /** The triggering event, as named in the statechart. */
  readonly event: string;
  /** The new state, or null if the machine has stopped. */
  readonly to: string | null;
  /** The node's current term. */
  readonly term: Term;
  /** The log index that the transition concerns, if any. */
  readonly index: number | null;
  /** Null if it needs none. Absent if a release up to 0.4.0 recorded the transition. */
  readonly cause?: TransitionCause | null;
  /** One sentence in Raft terminology. */
  readonly reason: string;
  /** Monotonic time, comparable only within one run of one node. */
  readonly monotonicMs: number;
  /** Milliseconds since the epoch. */
  readonly wallMs: number;
}

/** Serializes a transition for the API. */
export const transitionJson = ({ monotonicMs, wallMs, ...rest }: Transition): string =>
  JSON.stringify({ ...rest, monotonic_ms: monotonicMs, wall_ms: wallMs });

/** Enough for more than a day of elections; takes about a megabyte. */
export const TRANSITIONS_MAX = 4096;

export interface TransitionFilter {
  /** A machine name or kind (`replicator` matches `replicator/2`), or null for all machines. */
  readonly machine: string | null;
  /** The first sequence number to return, or null for the oldest retained one. */
  readonly from: number | null;
}

/** The most recent transitions of a node, oldest first. */
export class RecentTransitions {
  readonly #max: number;
  readonly #items: Transition[] = [];

  constructor(max: number = TRANSITIONS_MAX) {
    this.#max = max;
  }

  /** 0 before the first transition. */
  get lastSeq(): number {
    return this.#items.at(-1)?.seq ?? 0;
  }
  /** 1 before the first transition. */
  get firstSeq(): number {
    return this.#items[0]?.seq ?? 1;
  }

  add(transition: Transition): void {
    this.#items.push(transition);
    if (this.#items.length > this.#max) this.#items.shift();
  }

  /** Returns up to `limit` matches and the next sequence number. **Errors**: `compacted`. */
  read({ from, machine }: TransitionFilter, limit: number) {
    const { firstSeq, lastSeq } = this;
    const start = from ?? firstSeq;
    if (start < firstSeq) {
      throw compacted(`the oldest transition that this node retains is number ${firstSeq}`);
    }
    const matches = (item: Transition) =>
      machine === null || item.machine === machine || item.machine.startsWith(`${machine}/`);
    const items = this.#items.filter((item) => item.seq >= start && matches(item)).slice(0, limit);
    const last = items.length === limit ? items.at(-1) : undefined;
    return { items, nextFrom: last ? last.seq + 1 : Math.max(start, lastSeq + 1) };
  }
}

/** Maximum number of transitions that a watcher receives at once. */
const BATCH_MAX = 64;

/** A watcher's position in the transition history. */
export class TransitionCursor implements WatcherCursor {
  readonly #recent: RecentTransitions;
  readonly #machine: string | null;
  #next: number;
  /** A pending `gap` event, which is sent before any transition. */
  #gap: readonly WatcherMessage[] = [];

  /** **Errors**: `compacted`. */
  constructor(recent: RecentTransitions, filter: TransitionFilter) {
    this.#recent = recent;
    this.#machine = filter.machine;
    this.#next = filter.from ?? recent.firstSeq;
    recent.read(filter, 0);
  }

  /**
   * Resumes after the last sequence number that the client received. If that number is unknown or
   * no longer retained, emits a `gap` event and restarts from the oldest transition, because a
   * reconnecting browser cannot handle an error.
   */
  resumeAfter(lastSeenSeq: number): void {
    const { firstSeq, lastSeq } = this.#recent;
    this.#next = lastSeenSeq + 1;
    if (this.#next >= firstSeq && lastSeenSeq <= lastSeq) return;
    const data = JSON.stringify({ from: this.#next, first_seq: firstSeq });
    this.#gap = [{ kind: "event", event: "gap", data }];
    this.#next = firstSeq;
  }

  get isLost(): boolean {
    return this.#next < this.#recent.firstSeq;
  }

  take(): readonly WatcherMessage[] {
    if (this.isLost) {
      const says =
        `transitions from number ${this.#next} on were not read in time: the oldest one ` +
        `retained is ${this.#recent.firstSeq}`;
      return [{ kind: "end", code: "too_slow", says }];
    }
    const filter = { from: this.#next, machine: this.#machine };
    const { items, nextFrom } = this.#recent.read(filter, BATCH_MAX);
    this.#next = nextFrom;
    const gap = this.#gap;
    this.#gap = [];
    return [
      ...gap,
      ...items.map((item): WatcherMessage => {
        return { kind: "event", event: "transition", id: item.seq, data: transitionJson(item) };
      }),
    ];
  }
}
