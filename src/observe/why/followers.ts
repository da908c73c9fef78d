/** Explains, from the leader's point of view, why each follower is lagging. */

import { type PeerReachability, unreachableMessage } from "../../actors/members/peer-reachability";
import { duration, formatCount } from "../../actors/runtime/status-messages";
import type { NodeId } from "../../model/types";
import { formatTransferProgress } from "../describers/replicator";
import type { HealthCheck, HealthInputs } from "./evidence";
import { describeBandwidth } from "./network";
import { INDEX_STALL_MS_MIN } from "./writes";

export type FollowerCode =
  | "in_step"
  | "behind"
  | "probing"
  | "snapshot"
  | "link_down"
  | "silent"
  | "slow_disk"
  | "slow_link"
  | "disk_full"
  | "not_counted";

export interface FollowerFact extends HealthCheck {
  readonly id: NodeId;
  readonly code: FollowerCode;
  readonly matchIndex: number;
  /** Number of entries in the leader's log that the follower has not acknowledged. */
  readonly behind: number;
}

/** A smaller lag is normal under load. */
export const BEHIND_ENTRIES_MIN = 10_000;

/** Returns one fact for each peer on a leader, and none on other nodes. */
export function explainFollowers(evidence: HealthInputs): readonly FollowerFact[] {
  const { context, peers } = evidence.diagnostics;
  const { leadership, log } = context;
  if (leadership === null) return [];
  return peers.map((peer) => {
    const matchIndex = leadership.matchIndex.get(peer.id) ?? 0;
    const behind = log.lastIndex - matchIndex;
    // The lag is unknown until the follower has responded to this leader.
    const isKnown = matchIndex > 0;
    const [code, says] = describe(evidence, peer, { behind, isKnown });
    return {
      about: `follower/${peer.id}`,
      ok: code === "in_step",
      id: peer.id,
      code,
      says,
      matchIndex,
      behind,
      numbers: { match_index: matchIndex, behind },
    };
  });
}

type Diagnosis = readonly [FollowerCode, string];

/** The number of entries that a follower lacks. It is an upper bound unless `isKnown`. */
interface Lag {
  readonly behind: number;
  readonly isKnown: boolean;
}

function describe(
  evidence: HealthInputs,
  peer: PeerReachability,
  { behind, isKnown }: Lag,
): Diagnosis {
  const { diagnostics } = evidence;
  const lag = behind === 0 ? "" : `; ${formatLag(behind, isKnown)} behind`;
  if (peer.link?.state !== "open") {
    return ["link_down", `${unreachableMessage(peer, diagnostics.uptimeMs)}${lag}`];
  }
  if (!peer.healthy) return ["silent", `${unreachableMessage(peer, diagnostics.uptimeMs)}${lag}`];
  if (!peer.hasFreeSpace) return ["disk_full", `the disk of node ${peer.id} is full${lag}`];
  return describeReplication(evidence, peer.id, lag) ?? describeProgress(evidence, peer, behind);
}

const formatLag = (behind: number, isKnown: boolean): string =>
  `${isKnown ? "" : "up to "}${formatCount(behind, "entry", "entries")}`;

/** Describes a follower that is being probed or sent a snapshot. Otherwise returns null. */
function describeReplication(evidence: HealthInputs, id: NodeId, lag: string): Diagnosis | null {
  const progress = findProgress(evidence, id);
  if (progress === undefined) return null;
  const { nextIndex, state, transfer } = progress;
  if (transfer !== null) {
    const share = formatTransferProgress(transfer);
    const problem = snapshotProblems[state] ?? "";
    return ["snapshot", `node ${id} has received ${share}${problem}${lag}`];
  }
  if (state.startsWith("probe")) {
    const stalledMs = evidence.stalledForMs(`match/${id}`);
    if (stalledMs >= INDEX_STALL_MS_MIN) return ["probing", describeStall(id, stalledMs) + lag];
    const at = nextIndex - 1;
    return [
      "probing",
      `searching for the last entry at which the log of node ${id} matches, now at ${at}${lag}`,
    ];
  }
  return null;
}

const findProgress = ({ diagnostics }: HealthInputs, id: NodeId) =>
  diagnostics.context.leadership?.progress.get(id);

const snapshotProblems: Readonly<Record<string, string>> = {
  "snapshot.silent": "; it does not respond",
  "snapshot.setBack": "; it lost the received part, so the transfer restarts",
};

/** Describes whether a follower in normal replication is making progress. */
function describeProgress(
  evidence: HealthInputs,
  peer: PeerReachability,
  behind: number,
): Diagnosis {
  const { id, link } = peer;
  const stalledMs = evidence.stalledForMs(`match/${id}`);
  if (stalledMs < INDEX_STALL_MS_MIN + (link?.roundTripMs ?? 0)) {
    if (behind >= BEHIND_ENTRIES_MIN) {
      return ["behind", `node ${id} is ${behind} entries behind and is catching up`];
    }
    return evidence.diagnostics.context.leadership?.replaying.has(id)
      ? ["in_step", `node ${id} stores new entries, but is still replaying its log`]
      : ["in_step", `node ${id} is up to date`];
  }
  const lag = formatCount(behind, "entry", "entries");
  const known = findProgress(evidence, id)?.matchIndex ?? 0;
  const counts = evidence.diagnostics.context.leadership?.matchIndex.get(id) ?? 0;
  if (known > counts) {
    return [
      "not_counted",
      `node ${id} responds, but does not count until it recovers all entries that it may have ` +
        `acknowledged; ${lag} behind`,
    ];
  }
  const bandwidth = describeBandwidth(peer, "to") ?? describeBandwidth(peer, "from");
  if (bandwidth !== null) return ["slow_link", `${bandwidth}; ${lag} behind`];
  return ["slow_disk", `${describeStall(id, stalledMs)}; ${lag} behind`];
}

/** The leader sees only missing acknowledgements, and cannot tell which part delays them. */
const describeStall = (id: NodeId, stalledMs: number): string =>
  `node ${id} responds, but has acknowledged no entry for ${duration(stalledMs)}: ` +
  "its disk or its link may be slow";
