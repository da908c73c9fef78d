/**
 * The transitions that record a node's conditions. The journal has no field for an amount, and
 * earlier releases must be able to read it, so a reason carries it in a form that is defined here.
 */

/** The state of a machine that changes too often for each change to be recorded. */
export const FLAPPING = "flapping";

/** The states of the machine `disk`. */
export type DiskState = "ok" | "slow" | "stalled" | "reserve" | "full";

/** The quota counts as full for this long after it has rejected a write. */
export const REJECTION_HOLD_MS = 2_000;
/** The reason of `quota_full` on a node that has only seen such rejections. */
export const QUOTA_REJECTS =
  "the memory quota is nearly full, and has rejected writes that did not fit";

interface Recorded {
  readonly machine: string;
  readonly event: string;
  readonly reason: string;
}

export const isQuotaRejecting = ({ reason }: Recorded): boolean => reason.startsWith(QUOTA_REJECTS);

export const withQuotaUsage = (reason: string, used: string, quota: string): string =>
  `${reason}; the data uses ${used} of ${quota}`;

/** The use of the quota at this transition, such as "3.8 MiB of 4 MiB", or null if it has none. */
export const quotaUsageIn = ({ reason }: Recorded): string | null =>
  /; the data uses ([\d.]+ \w+ of [\d.]+ \w+)$/.exec(reason)?.[1] ?? null;

export const pausedReason = (ms: number): string =>
  `this node stalled for ${Math.round(ms)} ms: its process was paused, or its machine was too busy`;

/** The length of the pause that ended with this transition, or null if it is of another kind. */
export const pausedMs = ({ event, machine, reason }: Recorded): number | null =>
  machine === "process" && event === "paused" ? readNumber(/ for (\d+) ms/, reason) : null;

export const commitGapReason = (ms: number): string =>
  `this node saw a commit again, ${Math.round(ms)} ms after the previous one`;

/** The time without commits that ended with this transition, or null if it is of another kind. */
export const commitGapMs = ({ event, machine, reason }: Recorded): number | null =>
  machine === "commits" && event === "resumed" ? readNumber(/, (\d+) ms /, reason) : null;

export const replacedReason = (name: string, oldId: number, newId: number): string =>
  `node ${newId} replaces node ${oldId} under the name ${name}, with a new data directory`;

/** The former ID of the member that this transition replaces, or null if it is of another kind. */
export const replacedId = ({ event, machine, reason }: Recorded): number | null =>
  machine.startsWith("member/") && event === "replaced"
    ? readNumber(/ replaces node (\d+) /, reason)
    : null;

function readNumber(pattern: RegExp, reason: string): number | null {
  const digits = pattern.exec(reason)?.[1];
  return digits === undefined ? null : Number(digits);
}
