import { append, emptyLogAfter } from "../../machines/raft/log-shape";
import type { RaftInput, RaftTiming } from "../../machines/raft/types";
import { type Address, type ConfigurationEntry, logIndex } from "../../model/types";
import type { Identity, Recovered } from "../../store/ports";

export interface RaftInputOptions {
  /** The address that this node advertises, or null to use the one in the configuration. */
  readonly peerAddress: Address | null;
  readonly identity: Identity;
  readonly recovered: Recovered;
  readonly timing: RaftTiming;
  readonly leaderPriority?: number | undefined;
  readonly limits: Pick<RaftInput, "window">;
}

/** Returns the configurations in the recovered snapshot and log, oldest first. */
export function recoveredConfigurations(
  { founders }: Pick<Identity, "founders">,
  { entries, snapshot }: Pick<Recovered, "entries" | "snapshot">,
): readonly [ConfigurationEntry, ...ConfigurationEntry[]] {
  const first: ConfigurationEntry = snapshot?.configuration ?? {
    index: logIndex(0),
    configuration: founders,
  };
  const later: ConfigurationEntry[] = [];
  for (const { index, configuration } of entries) {
    if (configuration !== null && index > first.index) later.push({ index, configuration });
  }
  return [first, ...later];
}

/** Builds the Raft machine's input from durable state. The machine's own state is never stored. */
export function raftInput(options: RaftInputOptions): RaftInput {
  const { identity, leaderPriority, limits, peerAddress, recovered, timing } = options;
  const { diskId, incarnation, nodeId } = identity;
  const { base, commitIndex, entries, lostUpTo, hardState, snapshot } = recovered;
  return {
    id: nodeId,
    diskId,
    peerAddress,
    priority: leaderPriority,
    timing,
    window: limits.window,
    // Two nodes, or two starts of one, must not draw the same timeouts.
    seed: `${diskId}/${nodeId}/${incarnation}`,
    hardState,
    log: append(
      emptyLogAfter({ lastIndex: base.index, lastTerm: base.term }),
      entries,
      limits.window.markSpacingBytes,
    ),
    configurations: recoveredConfigurations(identity, recovered),
    // A snapshot contains only committed entries (Raft §7).
    commitIndex: logIndex(Math.max(commitIndex, snapshot?.info.lastIndex ?? 0)),
    lostEntries: lostUpTo === null ? null : { upTo: lostUpTo, inTerm: hardState.term },
    snapshot: snapshot?.info ?? null,
  };
}

/** Returns the size of the recovered log after the newest snapshot. */
export function bytesAfterSnapshot({
  entries,
  snapshot,
}: Pick<Recovered, "entries" | "snapshot">): number {
  const lastIndex = snapshot?.info.lastIndex ?? 0;
  return entries.reduce((sum, entry) => sum + (entry.index > lastIndex ? entry.byteLength : 0), 0);
}
