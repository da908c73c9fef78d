import { append, shapeBehind } from "../machines/raft/log-shape";
import type { RaftInput, RaftTiming } from "../machines/raft/types";
import { type Address, type ConfigurationEntry, logIndex } from "../model/types";
import type { Identity, Recovered } from "../store/ports";
import type { NodeLimits } from "./limits";

export interface RaftInputOptions {
  /** Where this node announces that it is; null where the configuration knows. */
  readonly peerAddress: Address | null;
  readonly identity: Identity;
  readonly recovered: Recovered;
  readonly timing: RaftTiming;
  readonly limits: Pick<NodeLimits, "window">;
}

/** The configurations that the log still has, the latest last. */
export function recoveredConfigurations(
  { founders }: Pick<Identity, "founders">,
  { entries, snapshot }: Pick<Recovered, "entries" | "snapshot">,
): readonly [ConfigurationEntry, ...ConfigurationEntry[]] {
  const first: ConfigurationEntry = snapshot?.configuration ?? {
    index: logIndex(0),
    configuration: founders,
  };
  const later = entries.flatMap(({ index, configuration }) =>
    configuration === null || index <= first.index ? [] : [{ index, configuration }],
  );
  return [first, ...later];
}

/** What the chart starts from: hard state and log, never a remembered machine state. */
export function raftInput(options: RaftInputOptions): RaftInput {
  const { identity, limits, peerAddress, recovered, timing } = options;
  const { diskId, incarnation, nodeId } = identity;
  const { base, commitIndex, entries, forgottenUpTo, hardState, snapshot } = recovered;
  return {
    id: nodeId,
    diskId,
    peerAddress,
    timing,
    window: limits.window,
    // Two nodes, or two starts of one, must not draw the same timeouts.
    seed: `${diskId}/${nodeId}/${incarnation}`,
    hardState,
    log: append(shapeBehind({ lastIndex: base.index, lastTerm: base.term }), entries),
    configurations: recoveredConfigurations(identity, recovered),
    // "A snapshot stands for committed entries alone" (Raft §7).
    commitIndex: logIndex(Math.max(commitIndex, snapshot?.info.lastIndex ?? 0)),
    forgotten: forgottenUpTo === null ? null : { upTo: forgottenUpTo, inTerm: hardState.term },
    snapshot: snapshot?.info ?? null,
  };
}

/** What a recovered log holds behind the newest snapshot. Units: bytes. */
export function bytesBehindSnapshot({
  entries,
  snapshot,
}: Pick<Recovered, "entries" | "snapshot">): number {
  const lastIndex = snapshot?.info.lastIndex ?? 0;
  return entries.reduce((sum, entry) => sum + (entry.index > lastIndex ? entry.byteLength : 0), 0);
}
