/**
 * Leader election (Raft §5.2, §5.4.1) with pre-vote (Thesis §9.6).
 *
 * Raft assumes that a server never loses what it has stored. Balsa allows for lost and damaged
 * disks, so it adds conditions on who votes and whose vote counts. Each is marked "Deviation". The
 * rules in `policy` only decide when a node campaigns, and which node should lead.
 */
import type { RequestVote } from "../../model/messages";
import type { NodeId } from "../../model/types";
import { isAheadOfPeers } from "./blank-founders";
import {
  countsTowardQuorum,
  isDiskConfirmed,
  majority,
  mayVote,
  NO_UPDATE,
  otherVoters,
  voterDisk,
  votersOf,
} from "./context";
import { isAtLeastAsUpToDate, type LastEntry } from "./log-shape";
import { initialTermState, nextTerm } from "./terms";
import type { On, RaftContext, RaftUpdate } from "./types";

/** Clears the leader if it is unreachable, or after a timeout on a node that cannot campaign. */
export const forgetLeader = (): RaftUpdate => ({ context: { leaderId: null } });

const getLastEntry = ({ log }: RaftContext): LastEntry => ({
  lastLogIndex: log.lastIndex,
  lastLogTerm: log.lastTerm,
});

/**
 * The fields that PreVote and RequestVote share. Deviation: `voterDisk` is the disk to which the
 * candidate's log binds the receiver.
 */
type Candidacy = Pick<RequestVote, "lastLogIndex" | "lastLogTerm" | "voterDisk">;

const buildCandidacy = (context: RaftContext, voter: NodeId): Candidacy => ({
  ...getLastEntry(context),
  voterDisk: voterDisk(context, voter),
});

/** "The voter denies its vote if its own log is more up-to-date" than the candidate's (§5.4.1). */
const isUpToDate = (context: RaftContext, candidate: Candidacy): boolean =>
  isAtLeastAsUpToDate(candidate, getLastEntry(context));

/**
 * Deviation: a node that has forgotten a vote or an entry could elect a second leader, or one that
 * lacks committed entries. So it votes only if it has lost no acknowledged entries, and either:
 *
 * - The candidate's log binds it to its current disk as a voter. A node that has not yet received
 *   its own promotion must vote, or a healthy majority could fail to elect a leader.
 * - Its own log makes it a voter on this disk, and the rule for blank founders allows the vote.
 */
const isEligibleVoter = (context: RaftContext, candidate: Candidacy): boolean =>
  isDiskConfirmed(context, candidate.voterDisk) ||
  (mayVote(context) && isAheadOfPeers(context, candidate));

/** The conditions that a vote and a pre-vote share: the paper's, and then Balsa's. */
export const wouldElect = (context: RaftContext, candidate: Candidacy): boolean =>
  isUpToDate(context, candidate) && isEligibleVoter(context, candidate);

/**
 * "If votedFor is null or candidateId, and candidate's log is at least as up-to-date as receiver's
 * log, grant vote" (figure 2). At most one candidate per term.
 */
export const grantsVote = (context: RaftContext, from: NodeId, message: RequestVote): boolean =>
  (context.votedFor === null || context.votedFor === from) && wouldElect(context, message);

/** Grants the vote. The actor holds the reply until the new hard state is durable. */
export function grantVote(context: RaftContext, { sender }: On<"RequestVote">): RaftUpdate {
  const { currentTerm: term } = context;
  const votedFor = sender.from;
  const message = { type: "RequestVoteReply", term, granted: true } as const;
  return {
    context: { votedFor },
    effects: [
      { type: "persistHardState", hardState: { term, votedFor } },
      { type: "send", to: votedFor, message },
    ],
  };
}

export function denyVote(context: RaftContext, { sender }: On<"RequestVote">): RaftUpdate {
  const message = { type: "RequestVoteReply", term: context.currentTerm, granted: false } as const;
  return { effects: [{ type: "send", to: sender.from, message }] };
}

/**
 * "A candidate only increments its term if it first learns from a majority of the cluster that they
 * would be willing to grant the candidate their votes" (Thesis §9.6). A partitioned node therefore
 * rejoins without raising the term. The node also clears its leader, so that the expired lease does
 * not stop it from replying to other candidates.
 */
export function beginPreCampaign(context: RaftContext): RaftUpdate {
  const term = nextTerm(context.currentTerm);
  const election = { ...context.election, granted: new Set([context.id]), transfer: false };
  return {
    context: { leaderId: null, election },
    effects: otherVoters(context).map((to) => ({
      type: "send",
      to,
      message: { type: "PreVote", term, ...buildCandidacy(context, to) },
    })),
  };
}

/** Whether this node would vote for the sender in a term that it has not reached yet. */
export const grantsPreVote = (context: RaftContext, { message }: On<"PreVote">): boolean =>
  message.term > context.currentTerm && wouldElect(context, message);

/**
 * Replies to a PreVote without changing `votedFor` or `currentTerm`. A grant carries the requested
 * term. A denial carries this node's term, so that an outdated sender can catch up.
 */
export function answerPreVote(context: RaftContext, event: On<"PreVote">): RaftUpdate {
  const { sender, message } = event;
  const granted = grantsPreVote(context, event);
  const term = granted ? message.term : context.currentTerm;
  return {
    effects: [{ type: "send", to: sender.from, message: { type: "PreVoteReply", term, granted } }],
  };
}

/**
 * Counts a pre-vote only if it is for the next term. Other replies are stale. Deviation: the
 * sender's disk must count, as in `recordVote`.
 */
export function recordPreVote(context: RaftContext, event: On<"PreVoteReply">): RaftUpdate {
  const { sender, message } = event;
  if (!message.granted || message.term !== nextTerm(context.currentTerm)) return NO_UPDATE;
  return countsTowardQuorum(context, sender.from, sender.diskId)
    ? recordGrant(context, sender.from)
    : NO_UPDATE;
}

/**
 * "Candidates … increment current term, vote for self, send RequestVote RPCs to all other
 * servers" (figure 2). Its own vote counts only once it is durable (`recordOwnVote`).
 */
export function beginCampaign(context: RaftContext): RaftUpdate {
  const { id: votedFor } = context;
  const term = nextTerm(context.currentTerm);
  const transfer = context.election?.transfer ?? false;
  return {
    context: {
      ...initialTermState(term),
      votedFor,
      leaderId: null,
      election: { granted: new Set(), transfer },
    },
    effects: [
      { type: "persistHardState", hardState: { term, votedFor } },
      ...otherVoters(context).map((to) => {
        const message = {
          type: "RequestVote",
          term,
          ...buildCandidacy(context, to),
          transfer,
        } as const;
        return { type: "send", to, message } as const;
      }),
    ],
  };
}

/** Counts this node's own vote once it is durable. Completions of earlier writes are ignored. */
export function recordOwnVote(context: RaftContext, event: On<"hardState.durable">): RaftUpdate {
  const { term, votedFor } = event.hardState;
  if (term !== context.currentTerm || votedFor !== context.id) return NO_UPDATE;
  return recordGrant(context, context.id);
}

/** Counts a granted vote. Deviation: a voter that the log binds to a disk must run on that disk. */
export function recordVote(context: RaftContext, event: On<"RequestVoteReply">): RaftUpdate {
  const { sender, message } = event;
  if (!message.granted || !countsTowardQuorum(context, sender.from, sender.diskId))
    return NO_UPDATE;
  return recordGrant(context, sender.from);
}

/** Records a vote. Votes are stored as a set, so duplicates have no effect. */
export function recordGrant({ election }: RaftContext, voter: NodeId): RaftUpdate {
  if (election === null) return NO_UPDATE;
  const granted = new Set(election.granted).add(voter);
  return { context: { election: { ...election, granted } } };
}

/** "A candidate wins an election if it receives votes from a majority" (§5.2), its own included. */
export const hasVoteQuorum = (context: RaftContext): boolean =>
  isQuorum(context, context.election?.granted);

/**
 * Whether these votes elect this node. The paper requires a majority of the voters, and a durable
 * vote of its own. Deviation: the rule for blank founders also applies to that vote.
 */
export function isQuorum(context: RaftContext, granted: ReadonlySet<NodeId> | undefined): boolean {
  if (!granted?.has(context.id)) return false;
  if (!isAheadOfPeers(context, getLastEntry(context))) return false;
  const voters = votersOf(context);
  return voters.filter((voter) => granted.has(voter.id)).length >= majority(voters.length);
}

/** Starts an election that the leader requested, which bypasses its lease (Thesis §4.2.3). */
export const campaignAtOnce = (): RaftUpdate => ({
  context: { election: { granted: new Set(), transfer: true } },
});

/** Clears the election and hand-over state when the node becomes a follower. */
export const endCampaign = (): RaftUpdate => ({
  context: { election: null, lastTransfer: null, timeoutDivisor: 1 },
});
