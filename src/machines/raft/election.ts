/** Leader election (Raft §5.2, §5.4.1) with pre-vote (Thesis §9.6). */
import type { RequestVote } from "../../model/messages";
import type { LogIndex, NodeId, Term } from "../../model/types";
import { drawRandom } from "../random";
import {
  configurationOf,
  countsTowardQuorum,
  hasBindings,
  isDiskConfirmed,
  majority,
  mayVote,
  NO_UPDATE,
  otherVoters,
  voterDisk,
  votersOf,
} from "./context";
import { termAt } from "./log-shape";
import { initialTermState, nextTerm } from "./terms";
import type { On, RaftContext, RaftUpdate } from "./types";

/**
 * "Raft uses randomized election timeouts to ensure that split votes are rare" (§5.2). The total
 * timeout is drawn from [t, 2t). If a leader lease has just expired, t has already elapsed.
 *
 * Deviation: a node with a full disk waits an extra t, so that other nodes campaign first. It still
 * campaigns if no other log is up to date: "Raft needs a server with a sufficiently up-to-date log
 * to become leader, which might not be the most preferred one" (Thesis §3.10).
 */
export function drawElectionTimeout(context: RaftContext): RaftUpdate {
  const electionTimeoutMs = Math.ceil(context.timing.electionTimeoutMs / context.timeoutDivisor);
  const timeoutDivisor = Math.max(1, context.timeoutDivisor / 2);
  const [draw, random] = drawRandom(context.random);
  const minimumMs = context.leaderId === null ? electionTimeoutMs : 0;
  const fullDiskPenaltyMs = context.fullDisks.has(context.id) ? electionTimeoutMs : 0;
  const penaltyMs = fullDiskPenaltyMs + context.electionPenaltyMs;
  const electionDelayMs = minimumMs + penaltyMs + Math.floor(draw * electionTimeoutMs);
  return { context: { random, electionDelayMs, timeoutDivisor, electionPenaltyMs: 0 } };
}

/** The election timeout grows to at most 64 times its length. */
export const BACKOFF_DOUBLINGS_MAX = 6;
/** Leaders also fail to commit for reasons that no timeout fixes, such as full disks. */
const UNCOMMITTED_DOUBLINGS_MAX = 3;

/**
 * Deviation: each further term without a commit doubles the timeout, until an election fits into
 * it. A leader's first entry does not reset it, because a voter whose timeout is too short deposes
 * that leader at once. Pre-vote keeps a partition from raising it. It only delays a campaign.
 * Tested in `test/simulation/slow-hardware.slow.test.ts`.
 */
export function backOff(context: RaftContext): RaftUpdate {
  const { commitIndex, currentTerm, electionDelayMs, lastTermAtStart, leaderId, log } = context;
  if (leaderId !== null || currentTerm <= log.lastTerm) return NO_UPDATE;
  const committedTerm = Math.max(termAt(log, commitIndex) ?? 0, lastTermAtStart);
  const baseTerm = Math.max(committedTerm, log.lastTerm - UNCOMMITTED_DOUBLINGS_MAX);
  const doublings = Math.min(currentTerm - baseTerm - 1, BACKOFF_DOUBLINGS_MAX);
  if (doublings <= 0) return NO_UPDATE;
  return { context: { electionDelayMs: electionDelayMs * 2 ** doublings } };
}

/** Two timeouts for the others to start an election, and two more to repeat a split vote. */
const STALLED_PENALTY_TIMEOUTS = 4;

/**
 * Deviation: a leader that stepped down because nothing committed lets the others campaign first.
 * It has the longest log, so it would often win again. Tested in
 * `test/simulation/stalls.slow.test.ts`.
 */
export const postponeCampaign = ({ timing }: RaftContext): RaftUpdate => ({
  context: { electionPenaltyMs: STALLED_PENALTY_TIMEOUTS * timing.electionTimeoutMs },
});

/** A failover proceeds in steps of this fraction of the election timeout: 31 ms by default. */
const FAILOVER_DIVISOR = 16;
/** The first voter waits this part of a step, so that the others notice the failure too. */
const FIRST_TURN_STEPS = 0.125;

/**
 * Sets the delay before a follower campaigns to replace an unreachable leader.
 *
 * Deviation: all followers notice a closed connection at the same time, so they take turns in the
 * order of their ids instead of drawing a timeout. Raft's safety does not depend on timing. Tested
 * in `test/simulation/failover.test.ts`.
 */
export function awaitFailoverTurn(context: RaftContext): RaftUpdate {
  const { fullDisks, id, leaderId, timing } = context;
  const rank = otherVoters(context).filter((other) => other < id && other !== leaderId).length;
  const turnMs = ((rank + FIRST_TURN_STEPS) * timing.electionTimeoutMs) / FAILOVER_DIVISOR;
  const fullDiskPenaltyMs = fullDisks.has(id) ? timing.electionTimeoutMs : 0;
  return { context: { electionDelayMs: Math.ceil(turnMs) + fullDiskPenaltyMs } };
}

/**
 * Makes a failover repeat a failed round soon, because a voter that had not noticed the failure yet
 * ignored the request. The timeout doubles with each round until it is back at its normal length.
 */
export const shortenTimeouts = (): RaftUpdate => ({
  context: { timeoutDivisor: FAILOVER_DIVISOR },
});

/** Clears the leader if it is unreachable, or after a timeout on a node that cannot campaign. */
export const forgetLeader = (): RaftUpdate => ({ context: { leaderId: null } });

/**
 * "If a follower receives no communication over a period of time … then it assumes there is no
 * viable leader" (§5.2). The only voter in a cluster does not need to wait for that timeout.
 */
export const isLoneVoter = (context: RaftContext): boolean =>
  mayVote(context) && otherVoters(context).length === 0;

interface LastEntry {
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
}

const getLastEntry = ({ log }: RaftContext): LastEntry => ({
  lastLogIndex: log.lastIndex,
  lastLogTerm: log.lastTerm,
});

/**
 * "If the logs have last entries with different terms, then the log with the later term is more
 * up-to-date. If the logs end with the same term, then whichever log is longer is more up-to-date"
 * (§5.4.1).
 */
export function isAtLeastAsUpToDate(candidate: LastEntry, own: LastEntry): boolean {
  if (candidate.lastLogTerm !== own.lastLogTerm) return candidate.lastLogTerm > own.lastLogTerm;
  return candidate.lastLogIndex >= own.lastLogIndex;
}

/** The fields that PreVote and RequestVote share. */
type Candidacy = Pick<RequestVote, "lastLogIndex" | "lastLogTerm" | "voterDisk">;

const buildCandidacy = (context: RaftContext, voter: NodeId): Candidacy => ({
  ...getLastEntry(context),
  voterDisk: voterDisk(context, voter),
});

/**
 * Whether this founding member still has only its initial state: an empty log or a restored backup,
 * and no disk bindings.
 */
function hasOnlyInitialState(context: RaftContext): boolean {
  const { log, snapshot } = context;
  return log.lastIndex === (snapshot?.lastIndex ?? 0) && !hasBindings(configurationOf(context));
}

/**
 * Deviation: a founding member with an empty log may have lost its disk. It votes for a candidate,
 * including itself, only if that log is at least as up to date as the log of every connected peer.
 */
const isAheadOfPeers = (context: RaftContext, log: LastEntry): boolean =>
  !hasOnlyInitialState(context) ||
  [...context.peers.values()].every((peer) => isAtLeastAsUpToDate(log, peer));

/**
 * Whether this node would vote for the candidate. The candidate's log must be up to date, and this
 * node must be a voter that has lost no acknowledged entries. The candidate's configuration can
 * prove that this node is a voter: a node that has not yet received its own promotion must vote, or
 * a healthy majority could fail to elect a leader.
 */
export function wouldElect(context: RaftContext, candidate: Candidacy): boolean {
  const isConfirmed = isDiskConfirmed(context, candidate.voterDisk);
  if (!mayVote(context) && !isConfirmed) return false;
  if (!isAtLeastAsUpToDate(candidate, getLastEntry(context))) return false;
  return isConfirmed || isAheadOfPeers(context, candidate);
}

/**
 * "If votedFor is null or candidateId, and candidate's log is at least as up-to-date as receiver's
 * log, grant vote" (figure 2). At most one candidate per term.
 */
export const grantsVote = (context: RaftContext, from: NodeId, message: RequestVote): boolean =>
  (context.votedFor === null || context.votedFor === from) && wouldElect(context, message);

/** Grants the vote. The host holds the reply until the new hard state is durable. */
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

/**
 * Replies to a PreVote without changing `votedFor` or `currentTerm`. A grant carries the requested
 * term. A denial carries this node's term, so that an outdated sender can catch up.
 */
export function answerPreVote(context: RaftContext, event: On<"PreVote">): RaftUpdate {
  const { sender, message } = event;
  const granted = message.term > context.currentTerm && wouldElect(context, message);
  const term = granted ? message.term : context.currentTerm;
  return {
    effects: [{ type: "send", to: sender.from, message: { type: "PreVoteReply", term, granted } }],
  };
}

/** Counts a pre-vote only if it is for the next term. Other replies are stale. */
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

function isQuorum(context: RaftContext, granted: ReadonlySet<NodeId> | undefined): boolean {
  if (!granted?.has(context.id) || !isAheadOfPeers(context, getLastEntry(context))) return false;
  const voters = votersOf(context);
  return voters.filter((voter) => granted.has(voter.id)).length >= majority(voters.length);
}

/** A voter syncs the new term and then its vote. The third sync is a margin. */
const VOTER_SYNCS = 3;
/** 12 s by default. It limits the delay after a disk has hung. */
const EXTENSION_TIMEOUTS_MAX = 24;

/**
 * Deviation: a candidate whose own vote takes longer to sync than its timeout expects the voters to
 * be as slow. Otherwise two rivals would grant each other's pre-votes, and abandon every term
 * before its votes arrive. It only delays a campaign. Tested in
 * `test/simulation/slow-hardware.slow.test.ts`.
 */
export const awaitsSlowSyncs = ({ election, id }: RaftContext): boolean =>
  election !== null && (!election.granted.has(id) || (election.extensionMs ?? 0) > 0);

/** The extension grows with each timeout until the node's own vote is durable, then runs out. */
export function extendCampaign({ election, electionDelayMs, id, timing }: RaftContext): RaftUpdate {
  if (election === null) return NO_UPDATE;
  const changeMs = election.granted.has(id) ? -electionDelayMs : VOTER_SYNCS * electionDelayMs;
  const extensionMsMax = EXTENSION_TIMEOUTS_MAX * timing.electionTimeoutMs;
  const extensionMs = Math.min((election.extensionMs ?? 0) + changeMs, extensionMsMax);
  return { context: { election: { ...election, extensionMs } } };
}

/**
 * Keeps a campaign open during the pre-vote that follows its timeout. A vote holds for its whole
 * term. The node's term and log stay as the voters saw them, because it becomes a follower or
 * begins another campaign before either changes, and both discard these votes.
 */
export const keepVotes = ({ election }: RaftContext): RaftUpdate => ({
  context: { election: election && { ...election, lateVotes: election.granted } },
});

/** Counts a vote for the campaign that timed out, by the same rules as a candidate. */
export function recordLateVote(context: RaftContext, event: On<"RequestVoteReply">): RaftUpdate {
  const { election } = context;
  if (election?.lateVotes === undefined) return NO_UPDATE;
  const candidate = { ...context, election: { ...election, granted: election.lateVotes } };
  const lateVotes = recordVote(candidate, event).context?.election?.granted ?? election.lateVotes;
  return { context: { election: { ...election, lateVotes } } };
}

export const hasLateVoteQuorum = (context: RaftContext): boolean =>
  isQuorum(context, context.election?.lateVotes);

/** Starts an election that the leader requested, which bypasses its lease (Thesis §4.2.3). */
export const campaignAtOnce = (): RaftUpdate => ({
  context: { election: { granted: new Set(), transfer: true } },
});

/** Clears the election and hand-over state when the node becomes a follower. */
export const endCampaign = (): RaftUpdate => ({
  context: { election: null, lastFullDiskTransfer: null, timeoutDivisor: 1 },
});
