/** Describes the transitions of the Raft machine and of the membership. */

import {
  configurationOf,
  knownFullDisks,
  majority,
  votersOf,
} from "../../../machines/raft/context";
import { isLoneVoter } from "../../../machines/raft/election";
import type { RaftContext, RaftEvent } from "../../../machines/raft/types";
import { membersOf, type NodeId } from "../../../model/types";
import type { Cause } from "../../runtime/machine-watch";
import { duration, formatNodes, leaderMessage } from "../../runtime/phrases";
import {
  type JsonFields,
  type MachineDescriber,
  outermost,
  type StateChange,
} from "../machine-tracker";

type RaftChange = StateChange<RaftContext, RaftEvent>;
type ReceivedEvent = Extract<RaftEvent, { type: "received" }>;

export const raftDescriber: MachineDescriber<RaftContext, RaftEvent> = {
  event,
  reason,
  index: ({ log }) => log.lastIndex,
  facts,
};

/** The name of the timer that leaves each state. */
const timers: Readonly<Record<string, string>> = {
  "follower.leased": "after leaderLease",
  "follower.disconnected": "after failoverTurn",
  "follower.awaiting": "after electionTimeout",
  preCandidate: "after electionTimeout",
  candidate: "after electionTimeout",
};

function event({ before, cause, from, to }: RaftChange): string {
  if (cause === "start") return "started";
  if (cause === "timer") {
    const isTransferAborted = from === "leader.transferring" && !to.startsWith("follower");
    if (isTransferAborted) return "after transferTimeout";
    // The leader's other timers do not change its state.
    return timers[from ?? ""] ?? "quorumCheck.due";
  }
  if (cause.type !== "received") return cause.type;
  // The higher term made this node a follower before the message itself was handled.
  const isSuperseded = before !== null && cause.message.term > before.currentTerm;
  return isSuperseded && to === "follower.awaiting" && from !== to
    ? "term.superseded"
    : cause.message.type;
}

function reason(change: RaftChange): string {
  const { after, before, from, to } = change;
  if (before === null || from === null) {
    return isLoneVoter(after)
      ? "the only voter becomes the leader immediately"
      : `a node starts as a follower, in term ${after.currentTerm}`;
  }
  switch (outermost(to)) {
    case "leader":
      return from.startsWith("leader.")
        ? whyStillLeader(change, before)
        : whyElected(change, before);
    case "candidate":
      return whyCandidate(change, before);
    case "preCandidate":
      return whyPreCandidate(change, before);
    default:
      if (to === "follower.disconnected") {
        return `lost its connections to the leader, node ${before.leaderId}, and cannot reconnect`;
      }
      return to === "follower.leased" ? whyFollowing(after, before) : whyAwaiting(change, before);
  }
}

/** Returns the voters that granted their vote, including the one that completed the quorum. */
function grantedBy(
  before: RaftContext,
  cause: Cause<RaftEvent>,
  earlier = before.election?.granted,
): readonly NodeId[] {
  const granted = new Set(earlier);
  if (typeof cause !== "string") {
    if (cause.type === "received") granted.add(cause.from);
    if (cause.type === "hardState.durable") granted.add(before.id);
  }
  return votersOf(before)
    .map(({ id }) => id)
    .filter((id) => granted.has(id));
}

const formatTally = (some: readonly NodeId[], context: RaftContext, what: string): string =>
  `${some.length} of ${votersOf(context).length} ${what} (${formatNodes(some)})`;

const quorumSize = (context: RaftContext): number => majority(votersOf(context).length);

function whyElected({ after, cause }: RaftChange, before: RaftContext): string {
  const votes = grantedBy(before, cause, before.election?.lateVotes);
  return `won term ${after.currentTerm} with ${formatTally(votes, after, "votes")}`;
}

function whyStillLeader({ after, cause, to }: RaftChange, before: RaftContext): string {
  switch (to) {
    case "leader.transferring": {
      const isRequested = typeof cause !== "string" && cause.type === "transfer.requested";
      const why = isRequested ? "" : ": its own disk is full";
      return `transfers leadership to node ${after.leadership?.transferTo}${why}`;
    }
    case "leader.leaving":
      return "accepts no requests until its own removal is committed";
    default:
      return whyTransferAborted(before);
  }
}

const whyTransferAborted = ({ leadership, timing }: RaftContext): string =>
  `node ${leadership?.transferTo} did not become the leader within ` +
  duration(timing.electionTimeoutMs);

function whyCandidate({ cause }: RaftChange, before: RaftContext): string {
  if (typeof cause !== "string" && cause.type === "received") {
    if (cause.message.type === "TimeoutNow")
      return `node ${cause.from} transfers leadership to this node`;
    return `${formatTally(grantedBy(before, cause), before, "voters")} would elect this node`;
  }
  return before.leadership === null
    ? "this node is the only voter"
    : `${whyTransferAborted(before)}: this node starts an election itself`;
}

function whyPreCandidate({ from, timeInStateMs }: RaftChange, before: RaftContext): string {
  if (from === "candidate") {
    const granted = [...(before.election?.granted ?? [])];
    return (
      `the election of term ${before.currentTerm} had no winner: ` +
      `${formatTally(granted, before, "votes")}, ${quorumSize(before)} needed`
    );
  }
  if (isLoneVoter(before)) return "this node is the only voter";
  if (from === "follower.disconnected") {
    return `had no connection to a leader for ${duration(timeInStateMs)}`;
  }
  // After a leader lease, `timeInStateMs` covers only the remainder of the election timeout.
  const leaseMs = before.leaderId === null ? 0 : before.timing.electionTimeoutMs;
  return `had no contact with a leader for ${duration(timeInStateMs + leaseMs)}`;
}

function whyFollowing(after: RaftContext, before: RaftContext): string {
  const leads = leaderMessage(after.leaderId, after.id, after.currentTerm);
  return after.currentTerm > before.currentTerm && before.leadership !== null
    ? `${leads}, which is newer than term ${before.currentTerm} of this node`
    : leads;
}

function whyAwaiting(change: RaftChange, before: RaftContext): string {
  const { cause, from } = change;
  if (cause === "timer" || cause === "start") {
    if (from === "follower.disconnected") return "this node cannot start an election";
    return from === "follower.leased" ? whyLeaseEnded(before) : whySteppedDown(before);
  }
  if (cause.type === "progress.stalled") {
    return `writes made no progress for ${duration(cause.idleMs)}`;
  }
  const isSuperseded = change.after.currentTerm > before.currentTerm;
  if (before.leadership !== null && !isSuperseded) return "the removal of this node is committed";
  if (cause.type === "received") return describeMessage(cause, change.after, before);
  return cause.type === "snapshot.loaded"
    ? `installed the leader's snapshot up to index ${cause.snapshot.lastIndex}`
    : cause.type;
}

function describeMessage(
  { from, message }: ReceivedEvent,
  after: RaftContext,
  before: RaftContext,
): string {
  if (message.type === "RequestVote" && after.votedFor === from) {
    const transferNote = message.transfer ? ", to which the leader transfers leadership" : "";
    return `voted for node ${from} in term ${after.currentTerm}${transferNote}`;
  }
  return message.term > before.currentTerm
    ? `node ${from} has the newer term ${message.term}`
    : `${message.type} from node ${from}`;
}

const whyLeaseEnded = ({ leaderId, timing }: RaftContext): string =>
  `received no message from node ${leaderId} for ${duration(timing.electionTimeoutMs)}`;

/** Check-quorum (Thesis §6.2). */
function whySteppedDown(before: RaftContext): string {
  const { id, leadership, timing } = before;
  const responded = votersOf(before)
    .map((voter) => voter.id)
    .filter((voter) => voter === id || leadership?.responded.has(voter));
  return (
    `had contact with ${formatTally(responded, before, "voters")} ` +
    `within ${duration(timing.electionTimeoutMs)}, ${quorumSize(before)} needed`
  );
}

function facts(context: RaftContext): JsonFields {
  const { election, leadership, log, receiving, snapshot } = context;
  const { learners, voters } = configurationOf(context);
  return {
    term: context.currentTerm,
    voted_for: context.votedFor,
    leader_id: context.leaderId,
    commit_index: context.commitIndex,
    last_log_index: log.lastIndex,
    last_log_term: log.lastTerm,
    durable_index: context.durableIndex,
    base_index: log.baseIndex,
    snapshot_index: snapshot?.lastIndex ?? null,
    verified_index: context.verifiedIndex,
    voters: voters.map(({ id }) => id),
    learners: learners.map(({ id }) => id),
    votes: election === null ? null : [...election.granted],
    transfer_to: leadership?.transferTo ?? null,
    full_disks: [...knownFullDisks(context)],
    installing: receiving && {
      snapshot_index: receiving.snapshot.lastIndex,
      received_bytes: receiving.receivedBytes,
      total_bytes: receiving.snapshot.byteLength,
    },
  };
}

const latestIndex = ({ configurations }: RaftContext): number => configurations.at(-1)?.index ?? 0;

/** `pending` until the latest configuration is committed. Only one change runs at a time. */
export const membershipState = (context: RaftContext): "pending" | "settled" =>
  latestIndex(context) > context.commitIndex ? "pending" : "settled";

export const membershipDescriber: MachineDescriber<RaftContext, RaftEvent> = {
  event: ({ after, before, to }) => {
    if (before === null) return "started";
    if (latestIndex(after) < latestIndex(before)) return "configuration.replaced";
    return to === "pending" ? "configuration.appended" : "configuration.committed";
  },
  reason: membershipReason,
  index: latestIndex,
  facts: (context) => {
    const { learners, removed, voters } = configurationOf(context);
    return {
      index: latestIndex(context),
      voters: voters.map(({ id }) => id),
      learners: learners.map(({ id }) => id),
      removed: removed.map(({ id }) => id),
    };
  },
};

function membershipReason({ after, before, to }: RaftChange): string {
  const index = latestIndex(after);
  if (before === null) {
    return index === 0
      ? `${formatMembers(after)} (initial configuration)`
      : `${formatMembers(after)} (entry ${index})`;
  }
  if (index < latestIndex(before))
    return `entry ${latestIndex(before)} is replaced; ${formatMembers(after)}`;
  if (to === "settled") return `${formatMembers(after)} (entry ${index}, committed)`;
  const same =
    formatMembers(after) === formatMembers(before)
      ? `; it ${describeOtherChange(after, before)}`
      : "";
  return `${formatMembers(after)} (entry ${index}, not committed yet)${same}`;
}

function formatMembers(context: RaftContext): string {
  const { learners, voters } = configurationOf(context);
  const more = learners.length === 0 ? "" : `; learners: ${formatNodes(toIds(learners))}`;
  return `voters: ${formatNodes(toIds(voters))}${more}`;
}

/** Describes a change that keeps the same members: a disk binding or a new address. */
function describeOtherChange(after: RaftContext, before: RaftContext): string {
  const known = new Set(toIds(membersWithDisk(before)));
  const fresh = toIds(membersWithDisk(after)).filter((id) => !known.has(id));
  if (fresh.length === 0) return "changes an address";
  return `binds ${formatNodes(fresh)} to ${fresh.length === 1 ? "its disk" : "their disks"}`;
}

const membersWithDisk = (context: RaftContext) =>
  membersOf(configurationOf(context)).filter(({ diskId }) => diskId !== null);

const toIds = (members: readonly { readonly id: NodeId }[]) => members.map(({ id }) => id);
