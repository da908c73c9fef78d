/**
 * A safety rule: it restricts the votes of a founding member that may have lost its disk. Such a
 * member has no disk bindings in its log, so they cannot show the loss.
 */
import { configurationOf, hasBindings } from "./context";
import { isAtLeastAsUpToDate, type LastEntry } from "./log-shape";
import type { RaftContext } from "./types";

/**
 * Whether this founding member still has only its initial state: an empty log or a restored backup,
 * and no disk bindings.
 */
function hasOnlyInitialState(context: RaftContext): boolean {
  const { log, snapshot } = context;
  return log.lastIndex === (snapshot?.lastIndex ?? 0) && !hasBindings(configurationOf(context));
}

/**
 * Deviation: a founding member with an empty log may have lost its disk. It votes for a candidate,
 * including itself, only if that log is at least as up to date as the log of every connected peer.
 */
export const isAheadOfPeers = (context: RaftContext, log: LastEntry): boolean =>
  !hasOnlyInitialState(context) ||
  [...context.peers.values()].every((peer) => isAtLeastAsUpToDate(log, peer));
