/** Leader election (Raft §5.2, §5.4.1), with a pre-vote before it (Thesis §9.6). */
import type { RequestVote } from "../../model/messages";
import type { LogIndex, NodeId, Term } from "../../model/types";
import { drawRandom } from "../random";
import {
  configurationOf,
  counts,
  hasBindings,
  isVouchedFor,
  majority,
  mayVote,
  nothing,
  rivalsOf,
  voterDisk,
  votersOf,
} from "./context";
import { inTerm, nextTerm } from "./terms";
import type { On, RaftContext, RaftUpdate } from "./types";

/**
 * "Raft uses randomized election timeouts to ensure that split votes are rare" (§5.2): each whole
 * wait is drawn from [t, 2t). After a leader's lease, which lasted t, only the rest is left.
 *
 * Deviation: a node whose disk is full waits t longer, so that any other that can win campaigns
 * first. Where only its log is up to date it campaigns all the same: "Raft needs a server with a
 * sufficiently up-to-date log to become leader, which might not be the most preferred one" (Thesis
 * §3.10).
 */
export function drawElectionTimeout(context: RaftContext): RaftUpdate {
  const { electionTimeoutMs } = context.timing;
  const [draw, random] = drawRandom(context.random);
  const least = context.leaderId === null ? electionTimeoutMs : 0;
  const longer = context.fullDisks.has(context.id) ? electionTimeoutMs : 0;
  const electionDelayMs = least + longer + Math.floor(draw * electionTimeoutMs);
  return { context: { random, electionDelayMs } };
}

/** A node that may not campaign, such as a learner, also notices that there is no leader. */
export const forgetLeader = (): RaftUpdate => ({ context: { leaderId: null } });

/**
 * "If a follower receives no communication over a period of time … then it assumes there is no
 * viable leader" (§5.2). The only voter knows that without waiting.
 */
export const isLoneVoter = (context: RaftContext): boolean =>
  mayVote(context) && rivalsOf(context).length === 0;

interface LastEntry {
  readonly lastLogIndex: LogIndex;
  readonly lastLogTerm: Term;
}

const lastEntryOf = ({ log }: RaftContext): LastEntry => ({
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

/** What a candidate tells each voter. */
type Candidacy = Pick<RequestVote, "lastLogIndex" | "lastLogTerm" | "voterDisk">;

const candidacyTo = (context: RaftContext, voter: NodeId): Candidacy => ({
  ...lastEntryOf(context),
  voterDisk: voterDisk(context, voter),
});

/**
 * Whether this founder holds only what it was founded with: an empty log, or one that ends with the
 * snapshot of a backup, and no entry that binds a disk.
 */
function isBlank(context: RaftContext): boolean {
  const { log, snapshot } = context;
  return log.lastIndex === (snapshot?.lastIndex ?? 0) && !hasBindings(configurationOf(context));
}

/**
 * Deviation: a founder with an empty log may have lost its disk. It votes, for itself too, only if
 * the candidate's log is at least as up to date as that of every peer it has met.
 */
const isAheadOfPeers = (context: RaftContext, log: LastEntry): boolean =>
  !isBlank(context) || [...context.peers.values()].every((met) => isAtLeastAsUpToDate(log, met));

/**
 * Whether this node would elect the candidate. Its log must be up to date, and this node must be a
 * voter that remembers what it acknowledged. The candidate's log may know that better: a voter that
 * has not heard of its promotion must vote, or a majority of healthy voters elects nobody.
 */
export function wouldElect(context: RaftContext, candidate: Candidacy): boolean {
  const isVouched = isVouchedFor(context, candidate.voterDisk);
  if (!mayVote(context) && !isVouched) return false;
  if (!isAtLeastAsUpToDate(candidate, lastEntryOf(context))) return false;
  return isVouched || isAheadOfPeers(context, candidate);
}

/**
 * "If votedFor is null or candidateId, and candidate's log is at least as up-to-date as receiver's
 * log, grant vote" (figure 2). At most one candidate per term.
 */
export const grantsVote = (context: RaftContext, from: NodeId, message: RequestVote): boolean =>
  (context.votedFor === null || context.votedFor === from) && wouldElect(context, message);

/** The host sends no message before the hard state that it depends on is durable. */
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
 * would be willing to grant the candidate their votes" (Thesis §9.6). So a node that was cut off
 * comes back without disturbing anyone's term. It forgets its leader, because that lease must not
 * keep it from answering other candidates.
 */
export function beginPreCampaign(context: RaftContext): RaftUpdate {
  const term = nextTerm(context.currentTerm);
  return {
    context: { leaderId: null, election: { granted: new Set([context.id]), transfer: false } },
    effects: rivalsOf(context).map((to) => ({
      type: "send",
      to,
      message: { type: "PreVote", term, ...candidacyTo(context, to) },
    })),
  };
}

/**
 * A grant promises nothing: it spends no vote and changes no term. It names the term asked for. A
 * denial names this node's own term, so that a node that was left behind learns it.
 */
export function answerPreVote(context: RaftContext, event: On<"PreVote">): RaftUpdate {
  const { sender, message } = event;
  const granted = message.term > context.currentTerm && wouldElect(context, message);
  const term = granted ? message.term : context.currentTerm;
  return {
    effects: [{ type: "send", to: sender.from, message: { type: "PreVoteReply", term, granted } }],
  };
}

/** Counts grants for the next term only: a late one is for another. */
export function recordPreVote(context: RaftContext, event: On<"PreVoteReply">): RaftUpdate {
  const { sender, message } = event;
  if (!message.granted || message.term !== nextTerm(context.currentTerm)) return nothing;
  return counts(context, sender.from, sender.diskId) ? recordGrant(context, sender.from) : nothing;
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
      ...inTerm(term),
      votedFor,
      leaderId: null,
      election: { granted: new Set(), transfer },
    },
    effects: [
      { type: "persistHardState", hardState: { term, votedFor } },
      ...rivalsOf(context).map((to) => {
        const message = {
          type: "RequestVote",
          term,
          ...candidacyTo(context, to),
          transfer,
        } as const;
        return { type: "send", to, message } as const;
      }),
    ],
  };
}

/** A completion of an older hard state says nothing about this campaign. */
export function recordOwnVote(context: RaftContext, event: On<"hardState.durable">): RaftUpdate {
  const { term, votedFor } = event.hardState;
  if (term !== context.currentTerm || votedFor !== context.id) return nothing;
  return recordGrant(context, context.id);
}

export function recordVote(context: RaftContext, event: On<"RequestVoteReply">): RaftUpdate {
  const { sender, message } = event;
  if (!message.granted || !counts(context, sender.from, sender.diskId)) return nothing;
  return recordGrant(context, sender.from);
}

/** Grants are a set of voters, so a repeated one adds nothing. */
export function recordGrant({ election }: RaftContext, voter: NodeId): RaftUpdate {
  if (election === null) return nothing;
  const granted = new Set(election.granted).add(voter);
  return { context: { election: { ...election, granted } } };
}

/** "A candidate wins an election if it receives votes from a majority" (§5.2), its own included. */
export function hasVoteQuorum(context: RaftContext): boolean {
  const granted = context.election?.granted;
  if (!granted?.has(context.id) || !isAheadOfPeers(context, lastEntryOf(context))) return false;
  const voters = votersOf(context);
  return voters.filter((voter) => granted.has(voter.id)).length >= majority(voters.length);
}

/** The leader itself asked for this campaign, so its lease does not prevent it (Thesis §4.2.3). */
export const campaignAtOnce = (): RaftUpdate => ({
  context: { election: { granted: new Set(), transfer: true } },
});

/** Another node leads, or may: this node's earlier leadership has no further effect. */
export const endCampaign = (): RaftUpdate => ({
  context: { election: null, lastHandOver: null },
});
