/** Describes the transitions of the Raft machine and of the membership. */

import type { Cause } from "../../actors/runtime/machine-watch";
import { duration, formatNodes } from "../../actors/runtime/status-messages";
import { configurationOf, knownFullDisks, majority, votersOf } from "../../machines/raft/context";
import { isLoneVoter } from "../../machines/raft/policy/election-delay";
import type { RaftContext, RaftEvent } from "../../machines/raft/types";
import { because, type Explanation } from "../../model/causes";
import { membersOf, type NodeId } from "../../model/types";
import {
  type JsonFields,
  type MachineDescriber,
  outermost,
  type StateChange,
} from "../machine-tracker";

type RaftChange = StateChange<RaftContext, RaftEvent>;
type Reason = Explanation | string;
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

function event({ after, before, cause, from, to }: RaftChange): string {
  if (cause === "start") return "started";
  const isAutomatic = cause === "timer" || cause.type.startsWith("disk.");
  if (isAutomatic && from === "leader.serving" && to === "leader.transferring") {
    return "transferCheck.due";
  }
  if (cause === "timer") {
    const isTransferAborted = from === "leader.transferring" && !to.startsWith("follower");
    if (isTransferAborted) return "after transferTimeout";
    // The leader's other timers do not change its state.
    return timers[from ?? ""] ?? "quorumCheck.due";
  }
  if (cause.type !== "received") return cause.type;
  // The higher term made this node a follower before the message itself was handled.
  const isSuperseded = before !== null && after.currentTerm > before.currentTerm;
  return isSuperseded && to === "follower.awaiting" && from !== to
    ? "term.superseded"
    : cause.message.type;
}

function reason(change: RaftChange): Reason {
  const { after, before, from, to } = change;
  if (before === null || from === null) {
    return isLoneVoter(after)
      ? because({ kind: "only_voter" }, ", and becomes the leader immediately")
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
      if (to === "follower.disconnected")
        return because({ kind: "leader_closed", node: leaderOf(before) });
      return to === "follower.leased" ? whyFollowing(after, before) : whyAwaiting(change, before);
  }
}

/** Only for states in which the node knows its leader. */
const leaderOf = ({ leaderId }: RaftContext): number => leaderId ?? 0;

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

function whyElected({ after, cause }: RaftChange, before: RaftContext): Reason {
  const nodes = grantedBy(before, cause, before.election?.lateVotes);
  return because({ kind: "won", term: after.currentTerm, nodes, voters: votersOf(after).length });
}

function whyStillLeader({ after, to }: RaftChange, before: RaftContext): Reason {
  switch (to) {
    case "leader.transferring": {
      const node = after.leadership?.transferTo ?? 0;
      const code = after.lastTransfer?.cause ?? "requested";
      return because({ kind: "transferring", node, code });
    }
    case "leader.leaving":
      return because({ kind: "leaving" });
    default:
      return whyTransferAborted(before);
  }
}

const whyTransferAborted = ({ leadership, timing }: RaftContext): string =>
  `node ${leadership?.transferTo} did not become the leader within ` +
  duration(timing.electionTimeoutMs);

function whyCandidate({ cause }: RaftChange, before: RaftContext): Reason {
  if (typeof cause !== "string" && cause.type === "received") {
    if (cause.message.type === "TimeoutNow") return because({ kind: "chosen", node: cause.from });
    return `${formatTally(grantedBy(before, cause), before, "voters")} would elect this node`;
  }
  return before.leadership === null
    ? because({ kind: "only_voter" })
    : `${whyTransferAborted(before)}: this node starts an election itself`;
}

function whyPreCandidate({ from, timeInStateMs }: RaftChange, before: RaftContext): Reason {
  if (from === "candidate") {
    const granted = [...(before.election?.granted ?? [])];
    return (
      `the election of term ${before.currentTerm} had no winner: ` +
      `${formatTally(granted, before, "votes")}, ${quorumSize(before)} needed`
    );
  }
  if (isLoneVoter(before)) return because({ kind: "only_voter" });
  if (from === "follower.disconnected") {
    return because({ kind: "no_connection", ms: Math.round(timeInStateMs) });
  }
  // After a leader lease, `timeInStateMs` covers only the remainder of the election timeout.
  const leaseMs = before.leaderId === null ? 0 : before.timing.electionTimeoutMs;
  return because({ kind: "no_contact", ms: Math.round(timeInStateMs + leaseMs) });
}

function whyFollowing(after: RaftContext, before: RaftContext): Reason {
  const isDeposed = after.currentTerm > before.currentTerm && before.leadership !== null;
  return because(
    { kind: "following", node: leaderOf(after), term: after.currentTerm },
    isDeposed ? `, which is newer than term ${before.currentTerm} of this node` : "",
  );
}

function whyAwaiting(change: RaftChange, before: RaftContext): Reason {
  const { cause, from } = change;
  if (cause === "timer" || cause === "start") {
    if (from === "follower.disconnected") return "this node cannot start an election";
    return from === "follower.leased" ? whyLeaseEnded(before) : whySteppedDown(before);
  }
  if (cause.type === "progress.stalled") {
    return because({ kind: "no_progress", ms: Math.round(cause.idleMs) });
  }
  const isSuperseded = change.after.currentTerm > before.currentTerm;
  if (before.leadership !== null && !isSuperseded) return "the removal of this node is committed";
  if (cause.type === "received") return describeMessage(cause, change.after, before);
  return cause.type === "snapshot.loaded"
    ? because({ kind: "installed", index: cause.snapshot.lastIndex })
    : cause.type;
}

function describeMessage(
  { from, message }: ReceivedEvent,
  after: RaftContext,
  before: RaftContext,
): Reason {
  if (message.type === "RequestVote" && after.votedFor === from) {
    const transferNote = message.transfer ? ", to which the leader transfers leadership" : "";
    return because({ kind: "voted", node: from, term: after.currentTerm }, transferNote);
  }
  if (message.type === "PreVote") return `node ${from} has an earlier turn in this failover`;
  return message.term > before.currentTerm
    ? `node ${from} has the newer term ${message.term}`
    : `${message.type} from node ${from}`;
}

const whyLeaseEnded = (before: RaftContext): Reason =>
  because({ kind: "lease_ended", node: leaderOf(before), ms: before.timing.electionTimeoutMs });

/** Check-quorum (Thesis §6.2). */
function whySteppedDown(before: RaftContext): Reason {
  const { id, leadership, timing } = before;
  const voters = toIds(votersOf(before));
  const nodes = voters.filter((voter) => voter === id || leadership?.responded.has(voter));
  return because({ kind: "no_quorum", nodes, voters: voters.length, ms: timing.electionTimeoutMs });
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

function membershipReason(change: RaftChange): Reason {
  const configuration = configurationOf(change.after);
  const names = membersOf(configuration).flatMap(({ id, name }) => (name ? [[id, name]] : []));
  const [nodes, learners] = [toIds(configuration.voters), toIds(configuration.learners)];
  return because(
    { kind: "members", nodes, learners, names: Object.fromEntries(names) },
    describeEntry(change),
  );
}

function describeEntry({ after, before, to }: RaftChange): string {
  const index = latestIndex(after);
  if (before === null) return index === 0 ? " (initial configuration)" : ` (entry ${index})`;
  if (index < latestIndex(before)) return ` (entry ${latestIndex(before)} is replaced)`;
  if (to === "settled") return ` (entry ${index}, committed)`;
  const same =
    listMembers(after) === listMembers(before) ? `; it ${describeOtherChange(after, before)}` : "";
  return ` (entry ${index}, not committed yet)${same}`;
}

function listMembers(context: RaftContext): string {
  const { learners, voters } = configurationOf(context);
  return `${toIds(voters)}/${toIds(learners)}`;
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
