/**
 * Describes startup: what was found on disk, and whether the log still contains every entry that
 * the node acknowledged. Recovery has no statechart, because it runs before the node exists.
 */

import { formatCount } from "../../actors/runtime/status-messages";
import type { RaftEvent } from "../../machines/raft/types";
import { because, type Explanation } from "../../model/causes";
import { membersOf } from "../../model/types";
import type { Identity, Recovered } from "../../store/ports";
import type { MachineDescriber } from "../machine-tracker";
import type { Transition } from "../transitions";

export type RecoveryContext = ReturnType<typeof summarizeRecovery>;

/** Summarizes recovery. `earlier` contains the transitions loaded from the journal. */
export function summarizeRecovery(
  identity: Identity,
  recovered: Recovered,
  earlier: readonly Transition[],
) {
  const { base, entries, hardState, lostUpTo, snapshot } = recovered;
  return {
    /** Number of times that a node has started on this data directory. */
    incarnation: identity.incarnation,
    term: hardState.term,
    /** 0 if there is no snapshot. */
    snapshotIndex: snapshot?.info.lastIndex ?? 0,
    lastLogIndex: entries.at(-1)?.index ?? base.index,
    entries: entries.length,
    /** The node may have acknowledged entries up to this index, beyond the end of its log. */
    lostUpTo,
    previousExit: describeExit(earlier.at(-1)),
    origin: findOrigin(identity, recovered, earlier),
  };
}

/**
 * Recognizes the first start after a recovery or a restore. Both leave a snapshot without a log, in
 * a term in which the node has neither voted nor run.
 */
function findOrigin(
  { nodeId, restoredFrom }: Identity,
  { entries, hardState, snapshot }: Recovered,
  earlier: readonly Transition[],
): "recovered" | "restored" | null {
  const isUnused = hardState.votedFor === null && earlier.at(-1)?.term !== hardState.term;
  if (snapshot?.info.lastTerm !== hardState.term || entries.length > 0 || !isUnused) return null;
  const { configuration, index } = snapshot.configuration;
  if (index === 0) return restoredFrom === null ? null : "restored";
  const isAlone = membersOf(configuration).every(({ id }) => id === nodeId);
  return isAlone && index === snapshot.info.lastIndex ? "recovered" : null;
}

/** Derives how the previous run ended from its last transition. Returns null if there is none. */
function describeExit(last: Transition | undefined): string | null {
  if (last === undefined) return null;
  if (last.machine !== "recovery" || last.to !== null) return "a crash or kill";
  return last.event === "failed" ? "a failure" : "a clean stop";
}

/** `quarantined` while the log may be missing entries that the node acknowledged. */
export const recoveryState = (lostEntries: unknown): "quarantined" | "recovered" =>
  lostEntries === null ? "recovered" : "quarantined";

export const recoveryDescriber: MachineDescriber<RecoveryContext, RaftEvent> = {
  event: ({ before }) => (before === null ? "started" : "log.recovered"),
  reason: ({ after, before }) =>
    before === null
      ? describeRecovery(after)
      : "the log has recovered every entry that this node may have acknowledged",
  index: ({ lastLogIndex }) => lastLogIndex,
  facts: ({ lostUpTo, incarnation }) => ({
    start: incarnation,
    forgotten_up_to: lostUpTo,
  }),
};

function describeRecovery(found: RecoveryContext): Explanation {
  const { entries, lostUpTo, incarnation, previousExit, snapshotIndex, term } = found;
  const exit = previousExit === null ? "" : `, after ${previousExit}`;
  const snapshot = snapshotIndex === 0 ? "" : `a snapshot up to index ${snapshotIndex} and `;
  const log = `${formatCount(entries, "log entry", "log entries")}, term ${term}`;
  const gap =
    lostUpTo === null
      ? ""
      : `; the log ends before index ${lostUpTo}, up to which this node may have ` +
        "acknowledged entries: it cannot vote until it has recovered them";
  const detail = `${exit}: found ${snapshot}${log}${gap}`;
  return because({ kind: "started", start: incarnation }, detail);
}
