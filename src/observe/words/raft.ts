/** How the Raft chart and the membership are spoken of. */
import type { Cause } from "../../actors/machine-watch";
import { duration, formatNodes, leaderSentence } from "../../actors/status/phrases";
import { configurationOf, knownFull, majority, votersOf } from "../../machines/raft/context";
import { isLoneVoter } from "../../machines/raft/election";
import { isOwnDiskStuck } from "../../machines/raft/leadership";
import type { RaftContext, RaftEvent } from "../../machines/raft/types";
import { membersOf, type NodeId } from "../../model/types";
import { type Facts, type Moved, outermost, type Words } from "../machine-track";

type RaftMoved = Moved<RaftContext, RaftEvent>;
type ReceivedEvent = Extract<RaftEvent, { type: "received" }>;

export const raftWords: Words<RaftContext, RaftEvent> = {
  event,
  reason,
  index: ({ log }) => log.lastIndex,
  facts,
};

/** What its timers are called where they lead from one state to another. */
const timers: Readonly<Record<string, string>> = {
  "follower.leased": "after leaderLease",
  "follower.awaiting": "after electionTimeout",
  preCandidate: "after electionTimeout",
  candidate: "after electionTimeout",
};

function event({ before, cause, from, to }: RaftMoved): string {
  if (cause === "the start") return "started";
  if (cause === "a timer") {
    const isGivenUp = from === "leader.transferring" && !to.startsWith("follower");
    if (isGivenUp) return "after transferTimeout";
    // A leader's other timers leave it in its state.
    return timers[from ?? ""] ?? "quorumCheck.due";
  }
  if (cause.type !== "received") return cause.type;
  // Whoever was no follower became one by the term alone, before the message reached it.
  const isSuperseded = before !== null && cause.message.term > before.currentTerm;
  return isSuperseded && to === "follower.awaiting" && from !== to
    ? "term.superseded"
    : cause.message.type;
}

function reason(moved: RaftMoved): string {
  const { after, before, from, to } = moved;
  if (before === null || from === null) {
    return isLoneVoter(after)
      ? "the only voter can lead at once"
      : `a node starts as a follower, in term ${after.currentTerm}`;
  }
  switch (outermost(to)) {
    case "leader":
      return from.startsWith("leader.") ? whyStillLeader(moved, before) : howElected(moved, before);
    case "candidate":
      return whyCandidate(moved, before);
    case "preCandidate":
      return whyPreCandidate(moved, before);
    default:
      return to === "follower.leased" ? whyLed(after, before) : whyAwaiting(moved, before);
  }
}

/** Which voters had granted, with the one whose word was the last that was needed. */
function grantsOf(before: RaftContext, cause: Cause<RaftEvent>): readonly NodeId[] {
  const granted = new Set(before.election?.granted);
  if (typeof cause !== "string") {
    if (cause.type === "received") granted.add(cause.from);
    if (cause.type === "hardState.durable") granted.add(before.id);
  }
  return votersOf(before)
    .map(({ id }) => id)
    .filter((id) => granted.has(id));
}

const outOf = (some: readonly NodeId[], context: RaftContext, what: string): string =>
  `${some.length} of ${votersOf(context).length} ${what} (${formatNodes(some)})`;

const neededOf = (context: RaftContext): number => majority(votersOf(context).length);

const howElected = ({ after, cause }: RaftMoved, before: RaftContext): string =>
  `won term ${after.currentTerm} with ${outOf(grantsOf(before, cause), after, "votes")}`;

function whyStillLeader({ after, cause, to }: RaftMoved, before: RaftContext): string {
  switch (to) {
    case "leader.transferring": {
      const isAsked = typeof cause !== "string" && cause.type === "transfer.requested";
      const why = isAsked ? "" : ": its own disk is full";
      return `transfers leadership to node ${after.leadership?.transferTo}${why}`;
    }
    case "leader.leaving":
      return "accepts no requests until its own removal is committed";
    default:
      return whyGivenUp(before);
  }
}

const whyGivenUp = ({ leadership, timing }: RaftContext): string =>
  `node ${leadership?.transferTo} did not become the leader within ` +
  duration(timing.electionTimeoutMs);

function whyCandidate({ cause }: RaftMoved, before: RaftContext): string {
  if (typeof cause !== "string" && cause.type === "received") {
    if (cause.message.type === "TimeoutNow")
      return `node ${cause.from} transfers leadership to this node`;
    return `${outOf(grantsOf(before, cause), before, "voters")} would elect this node`;
  }
  return before.leadership === null
    ? "there is no other voter to ask"
    : `${whyGivenUp(before)}: this node starts an election itself`;
}

function whyPreCandidate({ from, heldMs }: RaftMoved, before: RaftContext): string {
  if (from === "candidate") {
    const granted = [...(before.election?.granted ?? [])];
    return (
      `the election of term ${before.currentTerm} had no winner: ` +
      `${outOf(granted, before, "votes")}, ${neededOf(before)} needed`
    );
  }
  if (isLoneVoter(before)) return "there is no other voter that could lead";
  // Behind a lease only the rest of the wait was left.
  const leaseMs = before.leaderId === null ? 0 : before.timing.electionTimeoutMs;
  return `heard no leader for ${duration(heldMs + leaseMs)}`;
}

function whyLed(after: RaftContext, before: RaftContext): string {
  const leads = leaderSentence(after.leaderId, after.id, after.currentTerm);
  return after.currentTerm > before.currentTerm && before.leadership !== null
    ? `${leads}, which is newer than term ${before.currentTerm} of this node`
    : leads;
}

function whyAwaiting(moved: RaftMoved, before: RaftContext): string {
  const { cause, from } = moved;
  if (cause === "a timer" || cause === "the start") {
    return from === "follower.leased" ? whyLeaseEnded(before) : whySteppedDown(before);
  }
  const isSuperseded = moved.after.currentTerm > before.currentTerm;
  if (before.leadership !== null && !isSuperseded) return "the removal of this node is committed";
  if (cause.type === "received") return whatWasHeard(cause, moved.after, before);
  return cause.type === "snapshot.loaded"
    ? `installed the leader's snapshot up to index ${cause.snapshot.lastIndex}`
    : cause.type;
}

function whatWasHeard(
  { from, message }: ReceivedEvent,
  after: RaftContext,
  before: RaftContext,
): string {
  if (message.type === "RequestVote" && after.votedFor === from) {
    const wish = message.transfer ? ", to which the leader transfers leadership" : "";
    return `voted for node ${from} in term ${after.currentTerm}${wish}`;
  }
  return message.term > before.currentTerm
    ? `node ${from} has the newer term ${message.term}`
    : `${message.type} from node ${from}`;
}

const whyLeaseEnded = ({ leaderId, timing }: RaftContext): string =>
  `heard nothing from node ${leaderId} for ${duration(timing.electionTimeoutMs)}`;

/** Check-quorum (Thesis §6.2). */
function whySteppedDown(before: RaftContext): string {
  const { id, leadership, timing } = before;
  const heard = votersOf(before)
    .map((voter) => voter.id)
    .filter((voter) => voter === id || leadership?.heard.has(voter));
  const disk = isOwnDiskStuck(before) ? ", and its own disk finishes no write" : "";
  return (
    `heard from ${outOf(heard, before, "voters")} within ${duration(timing.electionTimeoutMs)}, ` +
    `${neededOf(before)} needed${disk}`
  );
}

function facts(context: RaftContext): Facts {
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
    full_disks: [...knownFull(context)],
    installing: receiving && {
      snapshot_index: receiving.snapshot.lastIndex,
      received_bytes: receiving.receivedBytes,
      total_bytes: receiving.snapshot.byteLength,
    },
  };
}

const latestIndex = ({ configurations }: RaftContext): number => configurations.at(-1)?.index ?? 0;

/** `pending` while the latest configuration waits to be committed: one change at a time. */
export const membershipState = (context: RaftContext): "pending" | "settled" =>
  latestIndex(context) > context.commitIndex ? "pending" : "settled";

export const membershipWords: Words<RaftContext, RaftEvent> = {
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

function membershipReason({ after, before, to }: RaftMoved): string {
  const index = latestIndex(after);
  if (before === null) {
    return index === 0 ? `${who(after)} (as founded)` : `${who(after)} (entry ${index})`;
  }
  if (index < latestIndex(before)) return `entry ${latestIndex(before)} is replaced; ${who(after)}`;
  if (to === "settled") return `${who(after)} (entry ${index}, committed)`;
  const same = who(after) === who(before) ? `; it ${whatElse(after, before)}` : "";
  return `${who(after)} (entry ${index}, not committed yet)${same}`;
}

function who(context: RaftContext): string {
  const { learners, voters } = configurationOf(context);
  const more = learners.length === 0 ? "" : `; learners: ${formatNodes(idsOf(learners))}`;
  return `voters: ${formatNodes(idsOf(voters))}${more}`;
}

/** Where nobody came or went, a disk was bound, or an address changed. */
function whatElse(after: RaftContext, before: RaftContext): string {
  const known = new Set(idsOf(boundIn(before)));
  const fresh = idsOf(boundIn(after)).filter((id) => !known.has(id));
  if (fresh.length === 0) return "changes an address";
  return `binds ${formatNodes(fresh)} to ${fresh.length === 1 ? "its disk" : "their disks"}`;
}

const boundIn = (context: RaftContext) =>
  membersOf(configurationOf(context)).filter(({ diskId }) => diskId !== null);

const idsOf = (members: readonly { readonly id: NodeId }[]) => members.map(({ id }) => id);
