/**
 * What watchers share while they read a revision of many messages, each at its own pace: the key
 * range of each window of changes, and the most recent messages.
 */
import { isWithin, type KeySpan, overlaps } from "../../model/txn";
import type { Key } from "../../model/types";
import type { ChangeReader } from "../../store/kv/change-reader";
import type { SizedMessage } from "./watch-messages";

/** Approximate memory of one change in a message and in its encodings, beyond key and value. */
const CHANGE_BYTES = 256;

interface Window {
  /** From the lowest key through the highest. */
  readonly span: KeySpan;
  readonly isSorted: boolean;
}

export interface Matches {
  readonly positions: readonly number[];
  /** The number of changes that were read or matched. */
  readonly work: number;
}

const NO_MATCHES: Matches = { positions: [], work: 1 };

export class LargeRevisions {
  /** By the position of their first change. */
  readonly #windows = new Map<number, Window>();
  /** Oldest first. */
  readonly #messages = new Map<string, SizedMessage>();
  #messageBytes = 0;

  constructor(
    private readonly changes: ChangeReader,
    private readonly bytesMax: number,
  ) {}

  /** Must be called when positions become invalid. */
  clear(): void {
    this.#windows.clear();
    this.#messages.clear();
    this.#messageBytes = 0;
  }

  /** Like `findMatches`, but skips or bisects the window. One `start` always has the same `end`. */
  findMatches(spans: readonly KeySpan[], start: number, end: number): Matches {
    const known = this.#windows.get(start);
    const window = known ?? this.#readWindow(start, end);
    const [span, other] = spans.filter((one) => overlaps(one, window.span));
    if (span === undefined) return known ? NO_MATCHES : { positions: [], work: end - start };
    if (other !== undefined || !window.isSorted)
      return findMatches(this.changes, spans, start, end);
    const first = this.#bisect(start, end, (key) => key < span.key);
    const length = this.#bisect(first, end, (key) => isWithin(key, span)) - first;
    const positions = Array.from({ length }, (_, offset) => first + offset);
    return { positions, work: known ? 1 + length : end - start };
  }

  getMessage(id: string): SizedMessage | undefined {
    return this.#messages.get(id);
  }

  addMessage(id: string, message: SizedMessage): void {
    this.#messages.set(id, message);
    this.#messageBytes += memoryOf(message);
    for (const [oldestId, oldest] of this.#messages) {
      if (this.#messageBytes <= this.bytesMax) break;
      this.#messages.delete(oldestId);
      this.#messageBytes -= memoryOf(oldest);
    }
  }

  #readWindow(start: number, end: number): Window {
    let lowest = this.changes.keyAt(start);
    let highest = lowest;
    let isSorted = true;
    for (let position = start + 1; position < end; position++) {
      const key = this.changes.keyAt(position);
      if (key < highest) isSorted = false;
      else highest = key;
      if (key < lowest) lowest = key;
    }
    const window = { span: { key: lowest, end: `${highest}\0` as Key }, isSorted };
    this.#windows.set(start, window);
    return window;
  }

  /** Returns the first position whose key fails the test. */
  #bisect(start: number, end: number, test: (key: Key) => boolean): number {
    let [low, high] = [start, end];
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if (test(this.changes.keyAt(middle))) low = middle + 1;
      else high = middle;
    }
    return low;
  }
}

/** Finds the changes in [start, end) whose keys lie in one of the spans. */
export function findMatches(
  changes: ChangeReader,
  spans: readonly KeySpan[],
  start: number,
  end: number,
): Matches {
  const positions: number[] = [];
  for (let position = start; position < end; position++) {
    const key = changes.keyAt(position);
    if (spans.some((span) => isWithin(key, span))) positions.push(position);
  }
  return { positions, work: end - start };
}

const memoryOf = ({ bytes, message }: SizedMessage): number =>
  2 * bytes + CHANGE_BYTES * (1 + message.changes.length);
