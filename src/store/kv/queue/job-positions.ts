/** Chooses the position of a job that starts to wait. `model/queue/positions.ts` has the format. */
import { queueKey, type WaitingFolder } from "../../../model/queue/keys";
import {
  firstDelayedPosition,
  firstReadyPosition,
  nextPosition,
  POSITION,
  POSITION_DIGITS,
  positionPrefix,
  timeOf,
} from "../../../model/queue/positions";
import type { Key } from "../../../model/types";
import type { KvState } from "../kv-state";

/**
 * A position that is further ahead comes from a wrong clock, and must not drag later jobs along.
 */
const AHEAD_MS_MAX = 60_000;

export class JobPositions {
  /** The last position that this entry has chosen, so that the next add needs no search. */
  #last: { readonly start: string; readonly position: string } | null = null;

  constructor(
    private readonly state: KvState,
    private readonly wallMs: number,
  ) {}

  /** A ready job follows all others of its priority, even if the nodes' clocks differ. */
  ready(queue: Key, priority: number): string {
    const { wallMs } = this;
    const first = firstReadyPosition(priority, wallMs);
    const end = positionPrefix(priority, wallMs + AHEAD_MS_MAX);
    return this.#after(queue, "ready", first, end, (atMs) => firstReadyPosition(priority, atMs));
  }

  /** A delayed job follows those of its priority that are due in the same millisecond. */
  delayed(queue: Key, priority: number, delayMs: number): string {
    const first = firstDelayedPosition(priority, this.wallMs + delayMs);
    // A colon follows all digits.
    const end = `${first.slice(0, -6)}:`;
    return this.#after(queue, "delayed", first, end, (atMs) =>
      firstDelayedPosition(priority, atMs),
    );
  }

  /** Returns a ready position before all due jobs of the priority. */
  front(queue: Key, priority: number): string {
    const firstMs = (folder: WaitingFolder, start: string): number => {
      const position = this.#find(queue, folder, start, `${start}:`, false);
      return position === null ? this.wallMs : timeOf(position);
    };
    const atMs = Math.min(this.wallMs, firstMs("ready", `0${priority}`), firstMs("delayed", "00"));
    return firstReadyPosition(priority, atMs - 1);
  }

  /** Returns `first`, or the position after the last one from there to `end`. */
  #after(
    queue: Key,
    folder: WaitingFolder,
    first: string,
    end: string,
    firstOf: (atMs: number) => string,
  ): string {
    const start = queueKey(queue, folder, first);
    const last =
      this.#last?.start === start
        ? this.#last.position
        : this.#find(queue, folder, first, end, true);
    const position = last === null ? first : (nextPosition(last) ?? firstOf(timeOf(last) + 1));
    this.#last = { start, position };
    return position;
  }

  #find(queue: Key, folder: WaitingFolder, start: string, end: string, isLast: boolean) {
    const { versions } = this.state;
    const prefix = queueKey(queue, folder);
    const [id] = versions.findLive(prefix + start, prefix + end, 1, isLast);
    if (id === undefined) return null;
    const key = versions.open(versions.newest(id)).key();
    const position = key.slice(prefix.length, prefix.length + POSITION_DIGITS);
    return POSITION.test(position) ? position : null;
  }
}
