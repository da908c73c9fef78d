/**
 * Becoming a leader, staying one, and handing leadership over (Raft §5.3, §8; Thesis §3.10, §6.2).
 */
import { assert } from "../../base/assert";
import type { NodeId } from "../../model/types";
import { indexPlus } from "../../model/types";
import {
  configurationOf,
  hasBindings,
  isConfigurationPending,
  isRemoved,
  majority,
  nothing,
  peersOf,
  rivalsOf,
  takesPart,
  votersOf,
} from "./context";
import { appendDrafts } from "./leader";
import { appendConfiguration, bindFounders } from "./membership";
import { beginProgress } from "./progress";
import { abandonReceiving } from "./snapshots";
import type { On, OwnDisk, RaftContext, RaftUpdate } from "./types";

/** An elected node holds all that is committed, so it needs no other node's snapshot. */
export function becomeLeader(context: RaftContext): RaftUpdate {
  assert(takesPart(context), "only a voter that counts can lead");
  const firstIndex = indexPlus(context.log.lastIndex, 1);
  const { context: abandoned, effects = [] } = abandonReceiving(context);
  return {
    context: {
      ...abandoned,
      leaderId: context.id,
      election: null,
      leadership: {
        firstIndex,
        progress: new Map(peersOf(context).map((id) => [id, beginProgress(id, context.log)])),
        matchIndex: new Map(),
        round: 0,
        answeredRound: new Map(),
        quorumRound: 0,
        waitingReads: [],
        heard: new Set(),
        heardBefore: new Set(),
        transferTo: null,
        hasSentTimeoutNow: false,
        ownDisk: null,
        catchUp: new Map(),
      },
    },
    effects: [...effects, { type: "becomeLeader", term: context.currentTerm, firstIndex }],
  };
}

/**
 * "…having each leader commit a blank no-op entry into the log at the start of its term" (§8). In a
 * cluster without any bindings the entry binds the founders met so far. Behind a configuration that
 * is not committed yet it stays blank, because there is one change at a time.
 */
export function appendFirstEntry(context: RaftContext): RaftUpdate {
  const isUnbound = !hasBindings(configurationOf(context)) && !isConfigurationPending(context);
  const bound = isUnbound ? bindFounders(context) : null;
  return bound === null
    ? appendDrafts(context, [{ kind: "noop" }])
    : appendConfiguration(context, bound);
}

/** Waiting reads are declined at once, so that they find the next leader. */
export function stepDown(context: RaftContext): RaftUpdate {
  const waiting = context.leadership?.waitingReads ?? [];
  return {
    context: { leadership: null, leaderId: null },
    effects: [
      ...waiting.map(({ read }) => ({ type: "declineRead", read }) as const),
      { type: "stepDown" },
    ],
  };
}

/**
 * Checks of the quorum in a row in which the leader's own disk may write nothing before the leader
 * no longer counts itself. So many that a slow disk does not cost an election: one that syncs at
 * all within six election timeouts is only slow.
 */
export const STUCK_CHECKS_MAX = 6;

/**
 * "A leader in Raft steps down if an election timeout elapses without a successful round of
 * heartbeats to a majority of its cluster" (Thesis §6.2), so that clients try elsewhere. Deviation:
 * the leader is one of the majority only while its disk works. With a disk that hangs it could
 * commit by the others alone; where they are no majority either, another node must lead.
 */
export function hasHeardQuorum(context: RaftContext): boolean {
  const voters = votersOf(context);
  const isHeard = (id: NodeId) =>
    id === context.id ? !isOwnDiskStuck(context) : context.leadership?.heard.has(id) === true;
  return voters.filter(({ id }) => isHeard(id)).length >= majority(voters.length);
}

export const isOwnDiskStuck = (context: RaftContext): boolean =>
  ownDiskNow(context).stuckChecks >= STUCK_CHECKS_MAX;

/** Until the next check the peers must be heard anew. */
export function forgetHeard(context: RaftContext): RaftUpdate {
  const { lastHandOver: last, leadership } = context;
  assert(leadership !== null, "only a leader checks its quorum");
  const { heard: heardBefore } = leadership;
  const ownDisk = ownDiskNow(context);
  return {
    context: {
      leadership: { ...leadership, heard: new Set(), heardBefore, ownDisk },
      lastHandOver: last && { ...last, checks: last.checks + 1 },
    },
  };
}

/** A disk is stuck if entries wait for it, and it has written none since the check before. */
function ownDiskNow({ durableIndex, leadership, log }: RaftContext): OwnDisk {
  const before = leadership?.ownDisk ?? null;
  const isStuck = durableIndex < log.lastIndex && durableIndex === before?.durableIndex;
  return { durableIndex, stuckChecks: isStuck ? before.stuckChecks + 1 : 0 };
}

/** The voters that could lead, the best first: with room on the disk, then with the longest log. */
export function transferTargets(context: RaftContext): readonly NodeId[] {
  const { fullDisks, leadership } = context;
  if (leadership === null) return [];
  const match = (id: NodeId): number => leadership.matchIndex.get(id) ?? 0;
  const isSentSnapshot = (id: NodeId) => Boolean(leadership.progress.get(id)?.transfer);
  const fullness = (id: NodeId): number => Number(fullDisks.has(id));
  return (
    rivalsOf(context)
      // A peer that is sent a snapshot is far behind, whatever it once acknowledged.
      .filter((id) => context.peers.has(id) && match(id) > 0 && !isSentSnapshot(id))
      .sort((a, b) => fullness(a) - fullness(b) || match(b) - match(a))
  );
}

/** The voter asked for, or the best of those heard from; null if there is none. */
export const transferTarget = (context: RaftContext, wanted: NodeId | null): NodeId | null =>
  transferTargets(context).find((id) => wanted === null || id === wanted) ?? null;

/**
 * "The leader stops accepting new client requests", brings the target's log up to date, and "sends
 * a TimeoutNow request to the target server" (Thesis §3.10).
 */
export const beginTransfer = (context: RaftContext, { to }: On<"transfer.requested">): RaftUpdate =>
  transferTo(context, transferTarget(context, to));

export const endTransfer = (context: RaftContext): RaftUpdate => transferTo(context, null);

function transferTo({ leadership }: RaftContext, to: NodeId | null): RaftUpdate {
  assert(leadership !== null, "only a leader transfers its leadership");
  return { context: { leadership: { ...leadership, transferTo: to } } };
}

const holdsAll = ({ leadership, log }: RaftContext, id: NodeId): boolean =>
  leadership?.matchIndex.get(id) === log.lastIndex;

/**
 * Tells the target to campaign once it holds the whole log, and again with every answer, in case
 * the message was lost. Deviation: everything must be committed too, so that no client is left in
 * doubt.
 */
export function sendTimeoutNow(context: RaftContext): RaftUpdate {
  const { currentTerm, leadership, log } = context;
  const to = leadership?.transferTo ?? null;
  // A leader that is removed tells one node as it leaves (`transferOnRemoval`).
  if (leadership === null || to === null || isRemoved(context, context.id)) return nothing;
  // To a node whose link has closed nothing would leave, and nothing need be feared of it later.
  if (!context.peers.has(to)) return nothing;
  if (!holdsAll(context, to) || context.commitIndex < log.lastIndex) return nothing;
  return {
    context: { leadership: { ...leadership, hasSentTimeoutNow: true } },
    effects: [{ type: "send", to, message: { type: "TimeoutNow", term: currentTerm } }],
  };
}

/**
 * "A leader that is removed from the configuration steps down" once that is committed (Thesis
 * §4.2.2). Deviation: it tells a node with the whole log to campaign at once, so that the cluster
 * need not wait for an election timeout.
 */
export function transferOnRemoval(context: RaftContext): RaftUpdate {
  if (!isRemoved(context, context.id)) return nothing;
  const to = transferTargets(context).find((id) => holdsAll(context, id));
  if (to === undefined) return nothing;
  return {
    effects: [{ type: "send", to, message: { type: "TimeoutNow", term: context.currentTerm } }],
  };
}
