/** Lets an election finish on hardware whose syncs or round trips outlast the election timeout. */
import { NO_UPDATE } from "../context";
import { isQuorum, recordVote } from "../election";
import type { On, RaftContext, RaftUpdate } from "../types";
import { BACKOFF_DOUBLINGS_MAX } from "./election-delay";

/** A voter syncs the new term and then its vote. The third sync is a margin. */
const VOTER_SYNCS = 3;
/** 12 s by default. It limits the delay after a disk has hung. */
const EXTENSION_TIMEOUTS_MAX = 24;

/**
 * A candidate whose own vote takes longer to sync than its timeout expects the voters to
 * be as slow. Otherwise two rivals would grant each other's pre-votes, and abandon every term
 * before its votes arrive. It only delays a campaign.
 */
export const awaitsSlowSyncs = ({ election, id }: RaftContext): boolean =>
  election !== null && (!election.granted.has(id) || (election.extensionMs ?? 0) > 0);

/** The extension grows with each timeout until the node's own vote is durable, then runs out. */
export function extendCampaign(context: RaftContext): RaftUpdate {
  const { currentTerm, election, electionDelayMs, id, timing } = context;
  if (election === null) return NO_UPDATE;
  const changeMs = election.granted.has(id) ? -electionDelayMs : VOTER_SYNCS * electionDelayMs;
  const extensionMsMax = EXTENSION_TIMEOUTS_MAX * timing.electionTimeoutMs;
  const extensionMs = Math.min((election.extensionMs ?? 0) + changeMs, extensionMsMax);
  const fitsBackoff = extensionMs <= 2 ** BACKOFF_DOUBLINGS_MAX * timing.electionTimeoutMs;
  const slowVoteTerm = fitsBackoff ? context.slowVoteTerm : currentTerm;
  return { context: { election: { ...election, extensionMs }, slowVoteTerm } };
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

/** A new leader waits this many election timeouts for the first replies of a quorum. */
export const FIRST_REPLY_CHECKS_MAX = 6;

/**
 * The first replies take a whole round trip. Later ones are a heartbeat interval apart, however
 * long the round trip is.
 */
export const awaitsFirstReplies = ({ leadership }: RaftContext): boolean =>
  leadership !== null && leadership.graceChecks > 0;
