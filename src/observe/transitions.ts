/** The transitions of a node's machines: what is kept of them, and a watcher's place among them. */
import { compacted } from "../model/errors";
import type { NodeId, Term } from "../model/types";
import type { Place, Said } from "./watchers";

export interface Transition {
  /** Counts the transitions of a node, over its restarts. */
  readonly seq: number;
  readonly node: NodeId;
  /** `raft`, `replicator/2`, `link/2`, `acceptance/2`, `compaction`, `membership`, `recovery`. */
  readonly machine: string;
  /** A dotted path as in the chart; null where the machine was not there before. */
  readonly from: string | null;
  /** As the chart names what triggers it. */
  readonly event: string;
  /** null where the machine is gone. */
  readonly to: string | null;
  /** The node's. */
  readonly term: Term;
  /** What the machine is about: a place in the log. null where it is about none. */
  readonly index: number | null;
  /** One sentence in Raft's words. */
  readonly reason: string;
  /** Comparable within one start of one node only. **Units**: ms. */
  readonly monotonicMs: number;
  /** **Units**: ms since the epoch. */
  readonly wallMs: number;
}

/** As it is shown and streamed. */
export const transitionJson = ({ monotonicMs, wallMs, ...rest }: Transition): string =>
  JSON.stringify({ ...rest, monotonic_ms: monotonicMs, wall_ms: wallMs });

/** Enough for more than a day of elections; takes about a megabyte. */
export const TRANSITIONS_MAX = 4096;

export interface Wanted {
  /** A machine's name, or its kind: `replicator` stands for `replicator/2`, too; null for all. */
  readonly machine: string | null;
  /** The first number wanted; null for the oldest that is kept. */
  readonly from: number | null;
}

/** The last transitions of a node, the oldest first. */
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

  /** At most `limit` of those wanted, and where to go on. **Errors**: `compacted`. */
  read({ from, machine }: Wanted, limit: number) {
    const { firstSeq, lastSeq } = this;
    const start = from ?? firstSeq;
    if (start < firstSeq) {
      throw compacted(`the transitions of this node are kept from number ${firstSeq} on`);
    }
    const isWanted = (one: Transition) =>
      machine === null || one.machine === machine || one.machine.startsWith(`${machine}/`);
    const items = this.#items.filter((one) => one.seq >= start && isWanted(one)).slice(0, limit);
    const last = items.length === limit ? items.at(-1) : undefined;
    return { items, nextFrom: last ? last.seq + 1 : Math.max(start, lastSeq + 1) };
  }
}

/** A watcher gets at most so many at a time. */
const BATCH_MAX = 64;

/** A watcher's position among the transitions. */
export class TransitionPlace implements Place {
  readonly #recent: RecentTransitions;
  readonly #machine: string | null;
  #next: number;
  /** Told before all else. */
  #gap: readonly Said[] = [];

  /** **Errors**: `compacted`. */
  constructor(recent: RecentTransitions, wanted: Wanted) {
    this.#recent = recent;
    this.#machine = wanted.machine;
    this.#next = wanted.from ?? recent.firstSeq;
    recent.read(wanted, 0);
  }

  /**
   * Goes on after the number that was received last. If that is from another life of the node or no
   * longer kept, tells of the gap and begins with the oldest: a browser that resumes could not
   * handle an error.
   */
  resumeBehind(heard: number): void {
    const { firstSeq, lastSeq } = this.#recent;
    this.#next = heard + 1;
    if (this.#next >= firstSeq && heard <= lastSeq) return;
    const data = JSON.stringify({ from: this.#next, first_seq: firstSeq });
    this.#gap = [{ kind: "event", event: "gap", data }];
    this.#next = firstSeq;
  }

  get isLost(): boolean {
    return this.#next < this.#recent.firstSeq;
  }

  take(): readonly Said[] {
    if (this.isLost) {
      const says =
        `transitions from number ${this.#next} on were not taken in time: the node keeps them ` +
        `from ${this.#recent.firstSeq} on`;
      return [{ kind: "end", code: "too_slow", says }];
    }
    const wanted = { from: this.#next, machine: this.#machine };
    const { items, nextFrom } = this.#recent.read(wanted, BATCH_MAX);
    this.#next = nextFrom;
    const gap = this.#gap;
    this.#gap = [];
    return [
      ...gap,
      ...items.map((one): Said => {
        return { kind: "event", event: "transition", id: one.seq, data: transitionJson(one) };
      }),
    ];
  }
}
