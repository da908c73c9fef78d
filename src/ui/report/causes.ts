/** Reads the cause of a transition, whichever release recorded it. */
import type { Transition } from "../../client/index";
import { type CauseKind, isCause, type TransitionCause } from "../../model/causes";
import { deriveCause } from "./earlier-causes";

/** Releases up to 0.4.0 record no causes, no signs of life, and not every first commit. */
export const isFromEarlierRelease = ({ cause }: Transition): boolean => cause === undefined;

/** Returns the cause if it is of one of the kinds, or of any kind if none is given. */
export function causeOf<Kind extends CauseKind = CauseKind>(
  transition: Transition | null | undefined,
  ...kinds: readonly Kind[]
): TransitionCause<Kind> | null {
  if (!transition) return null;
  const cause = isFromEarlierRelease(transition) ? deriveCause(transition) : transition.cause;
  const isWanted =
    isCause(cause) && (kinds.length === 0 || kinds.some((one) => one === cause.kind));
  return isWanted ? (cause as TransitionCause<Kind>) : null;
}

/** Returns the length of a recorded pause. A node that was only `delayed` kept committing. */
export const pauseMsOf = (record: Transition): number | undefined =>
  record.event === "delayed" ? undefined : causeOf(record, "paused")?.ms;
