/**
 * A position is the 24 digits by which waiting jobs sort. It also carries a job's priority.
 *
 *     job                    first digits   time        last digits
 *     priority P, ready      0P             13 digits   a sequence of 9
 *     priority P, delayed    00             13 digits   99P and a sequence of 6
 *
 * A delayed job must sort by its time, so it has only a *tag*. A delayed job without one, as
 * earlier releases wrote it, has priority 0. Once due, a job ranks as its `readyPosition`.
 */

export const POSITION_DIGITS = 24;
export const POSITION = /^\d{24}$/;
export const PRIORITY_MAX = 9;

const TIME_START = 2;
const TIME_END = 15;
const TIME_MS_MAX = 10 ** (TIME_END - TIME_START) - 1;
const SEQUENCE_DIGITS = POSITION_DIGITS - TIME_END;
/** The part of a sequence that follows the tag. */
const COUNTER_LIMIT = 1e6;

/** Returns the digits with which the positions of a priority and a time begin. */
export function positionPrefix(priority: number, atMs: number): string {
  const time = `${Math.max(0, Math.min(atMs, TIME_MS_MAX))}`;
  return `0${priority}${time.padStart(TIME_END - TIME_START, "0")}`;
}

/** Returns the first ready position of a millisecond. */
export const firstReadyPosition = (priority: number, atMs: number): string =>
  `${positionPrefix(priority, atMs)}000000000`;

/** Returns the first delayed position of a millisecond. */
export const firstDelayedPosition = (priority: number, atMs: number): string =>
  `${positionPrefix(0, atMs)}99${priority}000000`;

/** Returns the next position, or null if the sequence would run into a tag. */
export function nextPosition(position: string): string | null {
  const sequence = Number(position.slice(TIME_END)) + 1;
  if (sequence % COUNTER_LIMIT === 0) return null;
  return position.slice(0, TIME_END) + `${sequence}`.padStart(SEQUENCE_DIGITS, "0");
}

/** Whether a position is that of a delayed job with a priority above 0. */
export const isTagged = (position: string): boolean =>
  position.startsWith("99", TIME_END) && position[TIME_END + 2] !== "0" && position[1] === "0";

export const priorityOf = (position: string): number =>
  Number(position[isTagged(position) ? TIME_END + 2 : 1]);

/** Returns the wall time at which the job was added or is due. */
export const timeOf = (position: string): number => Number(position.slice(TIME_START, TIME_END));

/** Returns where a job waits once it is due. That differs only for a tagged position. */
export const readyPosition = (position: string): string =>
  `0${priorityOf(position)}${position.slice(TIME_START)}`;

export const isPriority = (value: unknown): value is number =>
  typeof value === "number" && Number.isInteger(value) && value >= 0 && value <= PRIORITY_MAX;
