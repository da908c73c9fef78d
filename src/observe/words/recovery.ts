/**
 * How a start is described: what was found on disk, and whether the node remembers all that it has
 * acknowledged. It has no chart, because the log store recovers before there is a node.
 */
import { formatCount } from "../../actors/status/phrases";
import type { RaftEvent } from "../../machines/raft/types";
import type { Identity, Recovered } from "../../store/ports";
import type { Words } from "../machine-track";
import type { Transition } from "../transitions";

export type RecoveryContext = ReturnType<typeof startOf>;

/** What a start has found; `earlier` are the transitions that the journal knows. */
export function startOf(
  { incarnation }: Identity,
  { base, entries, forgottenUpTo, hardState, snapshot }: Recovered,
  earlier: readonly Transition[],
) {
  return {
    /** How often this data directory has been started. */
    incarnation,
    term: hardState.term,
    /** 0 for none. */
    snapshotIndex: snapshot?.info.lastIndex ?? 0,
    lastLogIndex: entries.at(-1)?.index ?? base.index,
    entries: entries.length,
    /** The node may have acknowledged entries up to here, although its log ends before. */
    forgottenUpTo,
    lifeBefore: endOfLife(earlier.at(-1)),
  };
}

/** How the life before ended, as its last transition tells; null where nothing is known. */
function endOfLife(last: Transition | undefined): string | null {
  if (last === undefined) return null;
  if (last.machine !== "recovery" || last.to !== null) return "a crash or kill";
  return last.event === "failed" ? "a failure" : "a clean stop";
}

/** `quarantined` while it may have acknowledged what its log no longer holds. */
export const recoveryState = (forgotten: unknown): "quarantined" | "recovered" =>
  forgotten === null ? "recovered" : "quarantined";

export const recoveryWords: Words<RecoveryContext, RaftEvent> = {
  event: ({ before }) => (before === null ? "started" : "log.recovered"),
  reason: ({ after, before }) =>
    before === null
      ? whatWasFound(after)
      : "the log again has every entry that this node may have acknowledged",
  index: ({ lastLogIndex }) => lastLogIndex,
  facts: ({ forgottenUpTo, incarnation }) => ({
    start: incarnation,
    forgotten_up_to: forgottenUpTo,
  }),
};

function whatWasFound(found: RecoveryContext): string {
  const { entries, forgottenUpTo, incarnation, lifeBefore, snapshotIndex, term } = found;
  const life = lifeBefore === null ? "" : `, after ${lifeBefore}`;
  const snapshot = snapshotIndex === 0 ? "" : `a snapshot up to index ${snapshotIndex} and `;
  const log = `${formatCount(entries, "log entry", "log entries")}, term ${term}`;
  const gap =
    forgottenUpTo === null
      ? ""
      : `; the log ends before index ${forgottenUpTo}, up to which this node may have ` +
        "acknowledged entries: it does not vote until it has them again";
  return `start ${incarnation}${life}: found ${snapshot}${log}${gap}`;
}
