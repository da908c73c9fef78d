/** The explained steps of a run, and the phrases that they share. */
import type { PaperRule } from "./paper";

/** `routine` is a heartbeat, `action` is the reader's, and `unsafe` is caused by a switch. */
export type Tone = "routine" | "plain" | "milestone" | "action" | "unsafe";

export interface Explanation {
  readonly text: string;
  /** Null if the reader, a client or a disk decided the step. */
  readonly rule: PaperRule | null;
  readonly tone: Tone;
}

export interface Step extends Explanation {
  readonly seq: number;
  readonly atUs: number;
}

export const explained = (
  text: string,
  rule: PaperRule | null = null,
  tone: Tone = "plain",
): Explanation => ({ text, rule, tone });

export const STEPS_KEPT = 200;

export class Steps {
  /** The latest steps, oldest first. A routine step is kept only until the next step. */
  readonly kept: Step[] = [];
  /** The times of the latest steps, including routine ones. */
  readonly #timesUs: number[] = [];
  count = 0;

  constructor(private readonly nowUs: () => number) {}

  add(explanation: Explanation): void {
    const atUs = this.nowUs();
    if (this.kept.at(-1)?.tone === "routine") this.kept.pop();
    if (this.kept.push({ ...explanation, seq: ++this.count, atUs }) > STEPS_KEPT) this.kept.shift();
    if (this.#timesUs.push(atUs) > STEPS_KEPT) this.#timesUs.shift();
  }

  /** The time of the last step before now, or 0. */
  get previousUs(): number {
    return this.#timesUs.findLast((atUs) => atUs < this.nowUs()) ?? 0;
  }
}

/** Returns "entry 4" or "entries 4 to 6". */
export const entryRange = (first: number, last: number): string =>
  first >= last ? `entry ${last}` : `entries ${first} ${first + 1 === last ? "and" : "to"} ${last}`;

/** Returns "node 1" or "nodes 1, 2 and 4". */
export function nodeList(ids: Iterable<number>): string {
  const sorted = [...ids].sort((a, b) => a - b);
  const last = sorted.pop();
  return sorted.length === 0 ? `node ${last}` : `nodes ${sorted.join(", ")} and ${last}`;
}
