/** Taking, keeping and transferring leadership (Raft §5.3, §8; Thesis §3.10, §6.2). */
import { assert } from "../../base/assert";
import type { NodeId } from "../../model/types";
import { indexPlus } from "../../model/types";
import {
  configurationOf,
  hasBindings,
  isConfigurationPending,
  isParticipating,
  isRemoved,
  majority,
  NO_UPDATE,
  peersOf,
  votersOf,
} from "./context";
import { appendNoop } from "./leader";
import { appendConfiguration, bindFounders } from "./membership";
import { FIRST_REPLY_CHECKS_MAX } from "./policy/slow-elections";
import { orderSuccessors, transferTarget } from "./policy/successors";
import { beginProgress } from "./progress";
import { abandonReceiving } from "./snapshots";
import type { On, RaftContext, RaftUpdate } from "./types";

/**
 * Initializes leader state. A leader has every committed entry, so it drops any incoming snapshot.
 */
export function becomeLeader(context: RaftContext): RaftUpdate {
  assert(isParticipating(context), "only a voter that counts can lead");
  const firstIndex = indexPlus(context.log.lastIndex, 1);
  const { context: abandoned, effects = [] } = abandonReceiving(context);
  return {
    context: {
      ...abandoned,
      leaderId: context.id,
      election: null,
      timeoutDivisor: 1,
      leadership: {
        firstIndex,
        progress: new Map(peersOf(context).map((id) => [id, beginProgress(id, context.log)])),
        matchIndex: new Map(),
        round: 0,
        acknowledgedRound: new Map(),
        quorumRound: 0,
        fastestPeers: null,
        roundRecipients: null,
        waitingReads: [],
        responded: new Set(),
        respondedBefore: new Set(),
        transferTo: null,
        hasSentTimeoutNow: false,
        graceChecks: FIRST_REPLY_CHECKS_MAX - 1,
        catchUp: new Map(),
        replaying: new Set(),
      },
    },
    effects: [...effects, { type: "becomeLeader", term: context.currentTerm, firstIndex }],
  };
}

/**
 * "…having each leader commit a blank no-op entry into the log at the start of its term" (§8). If
 * the cluster has no disk bindings yet, this entry binds the connected founding members instead. It
 * stays a no-op while another configuration is uncommitted, because only one change may be pending.
 */
export function appendFirstEntry(context: RaftContext): RaftUpdate {
  const isUnbound = !hasBindings(configurationOf(context)) && !isConfigurationPending(context);
  const bound = isUnbound ? bindFounders(context) : null;
  return bound === null ? appendNoop(context) : appendConfiguration(context, bound);
}

/** Clears leader state and declines pending reads, so that they retry on the next leader. */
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
 * "A leader in Raft steps down if an election timeout elapses without a successful round of
 * heartbeats to a majority of its cluster" (Thesis §6.2), so that clients retry elsewhere.
 */
export function hasHeardQuorum(context: RaftContext): boolean {
  const voters = votersOf(context);
  const isResponsive = (id: NodeId) =>
    id === context.id || context.leadership?.responded.has(id) === true;
  return voters.filter(({ id }) => isResponsive(id)).length >= majority(voters.length);
}

/** Starts a new quorum check interval, in which every peer must reply again. */
export function forgetHeard(context: RaftContext): RaftUpdate {
  const { leadership } = context;
  assert(leadership !== null, "only a leader checks its quorum");
  const { responded: respondedBefore } = leadership;
  const graceChecks = hasHeardQuorum(context) ? 0 : leadership.graceChecks - 1;
  return {
    context: { leadership: { ...leadership, responded: new Set(), respondedBefore, graceChecks } },
  };
}

/**
 * "The leader stops accepting new client requests", brings the target's log up to date, and "sends
 * a TimeoutNow request to the target server" (Thesis §3.10).
 */
export function beginTransfer(context: RaftContext, event: On<"transfer.requested">): RaftUpdate {
  const { leadership } = context;
  assert(leadership !== null, "only a leader transfers its leadership");
  const to = transferTarget(context, event.to);
  const lastTransfer = to === null ? null : ({ to, cause: "requested", checks: 0 } as const);
  return { context: { leadership: { ...leadership, transferTo: to }, lastTransfer } };
}

export function endTransfer({ leadership }: RaftContext): RaftUpdate {
  assert(leadership !== null, "only a leader transfers its leadership");
  return { context: { leadership: { ...leadership, transferTo: null } } };
}

const isFullyReplicated = ({ leadership, log }: RaftContext, id: NodeId): boolean =>
  leadership?.matchIndex.get(id) === log.lastIndex;

/**
 * Sends TimeoutNow once the target has the whole log, and repeats it on every reply in case it was
 * lost. Deviation: all entries must also be committed, so that no write has an unknown outcome.
 */
export function sendTimeoutNow(context: RaftContext): RaftUpdate {
  const { currentTerm, leadership, log } = context;
  const to = leadership?.transferTo ?? null;
  // A removed leader sends its only TimeoutNow in `transferOnRemoval`.
  if (leadership === null || to === null || isRemoved(context, context.id)) return NO_UPDATE;
  // Without a link the message cannot be delivered, so do not record it as sent.
  if (!context.peers.has(to)) return NO_UPDATE;
  if (!isFullyReplicated(context, to) || context.commitIndex < log.lastIndex) return NO_UPDATE;
  return {
    context: { leadership: { ...leadership, hasSentTimeoutNow: true } },
    effects: [{ type: "send", to, message: { type: "TimeoutNow", term: currentTerm } }],
  };
}

/**
 * "A leader that is removed from the configuration steps down" once the removal is committed
 * (Thesis §4.2.2). Deviation: it sends TimeoutNow to an up-to-date voter, so that the cluster does
 * not wait for an election timeout.
 */
export function transferOnRemoval(context: RaftContext): RaftUpdate {
  if (!isRemoved(context, context.id)) return NO_UPDATE;
  const to = orderSuccessors(context).find((id) => isFullyReplicated(context, id));
  if (to === undefined) return NO_UPDATE;
  return {
    effects: [{ type: "send", to, message: { type: "TimeoutNow", term: context.currentTerm } }],
  };
}
