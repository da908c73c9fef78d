/**
 * Decides when a node campaigns. The paper has one randomized timeout, and every other term of
 * `electionDelay` deviates from it. None affects safety, because Raft's does not depend on timing.
 * `docs/internals/elections.md` lists the rules with their tests.
 */
import { drawRandom } from "../../random";
import { mayVote, otherVoters } from "../context";
import { grantsPreVote } from "../election";
import { termAt } from "../log-shape";
import type { On, RaftContext, RaftUpdate } from "../types";

/** What a node waits for. */
type Wait =
  /** A leader, or the votes of its own campaign. */
  | "election"
  /** The replies to a pre-vote. */
  | "preVote"
  /** Its turn to replace a leader whose connections have closed. */
  | "failover";

/** A failover proceeds in steps of this fraction of the election timeout: 31 ms by default. */
const FAILOVER_DIVISOR = 16;
/** The first voter waits this part of a step, so that the others notice the failure too. */
const FIRST_TURN_STEPS = 0.125;
/** Two timeouts for the others to start an election, and two more to repeat a split vote. */
const STALLED_PENALTY_TIMEOUTS = 4;
/** The back-off outlasts the fault that caused it, so it grows to at most 8 times the timeout. */
export const BACKOFF_DOUBLINGS_MAX = 3;
/** With syncs of 5 s, an election takes up to 20 s. Rivals need a longer timeout to take turns. */
const SLOW_DISK_DOUBLINGS_MAX = 6;

/** Computes the election timer. `draw` is a random number in [0, 1). */
export function electionDelay(context: RaftContext, wait: Wait, draw: number): number {
  const { electionPenaltyMs, fullDisks, id, leaderId, timeoutDivisor, timing } = context;
  // A node with a full disk lets the others go first. It still campaigns, because "Raft needs a
  // server with a sufficiently up-to-date log to become leader" (Thesis §3.10).
  const fullDiskTimeouts = Number(fullDisks.has(id));
  if (wait === "failover") {
    // All followers notice a closed connection at once, so they take turns in the order of their
    // ids instead of drawing a timeout.
    const rank = otherVoters(context).filter((other) => other < id && other !== leaderId).length;
    const turnMs = ((rank + FIRST_TURN_STEPS) * timing.electionTimeoutMs) / FAILOVER_DIVISOR;
    return Math.ceil(turnMs) + fullDiskTimeouts * timing.electionTimeoutMs;
  }
  // "Raft uses randomized election timeouts to ensure that split votes are rare" (§5.2). The
  // timeout is drawn from [t, 2t). If a leader lease has just expired, t has already elapsed.
  const timeoutMs = Math.ceil(timing.electionTimeoutMs / timeoutDivisor);
  const randomizedMs = (leaderId === null ? timeoutMs : 0) + Math.floor(draw * timeoutMs);
  const delayMs = randomizedMs + fullDiskTimeouts * timeoutMs + electionPenaltyMs;
  // A pre-vote needs no sync, so its timeout does not grow.
  if (wait === "preVote") return delayMs;
  const failedTerms = countFailedTerms(context);
  const isDiskSlow = context.slowVoteTerm >= context.currentTerm - failedTerms;
  const doublingsMax = isDiskSlow ? SLOW_DISK_DOUBLINGS_MAX : BACKOFF_DOUBLINGS_MAX;
  return delayMs * 2 ** Math.min(failedTerms, doublingsMax);
}

/**
 * Counts the terms that have ended without a commit. Each doubles the timeout, until an election on
 * slow hardware fits into it. A leader's first entry does not reset the count, because a voter
 * with too short a timeout deposes that leader at once. Pre-vote keeps a partition from raising it.
 */
export function countFailedTerms(context: RaftContext): number {
  const { commitIndex, currentTerm, lastTermAtStart, leaderId, log } = context;
  if (leaderId !== null || currentTerm <= log.lastTerm) return 0;
  return currentTerm - Math.max(termAt(log, commitIndex) ?? 0, lastTermAtStart) - 1;
}

/** Each draw uses up the penalty, and doubles a timeout that a failover has shortened. */
function drawTimeout(context: RaftContext, wait: Wait): RaftUpdate {
  const [draw, random] = drawRandom(context.random);
  const electionDelayMs = electionDelay(context, wait, draw);
  const timeoutDivisor = Math.max(1, context.timeoutDivisor / 2);
  return { context: { random, electionDelayMs, timeoutDivisor, electionPenaltyMs: 0 } };
}

export const drawElectionTimeout = (context: RaftContext): RaftUpdate =>
  drawTimeout(context, "election");

export const drawPreVoteTimeout = (context: RaftContext): RaftUpdate =>
  drawTimeout(context, "preVote");

export const awaitFailoverTurn = (context: RaftContext): RaftUpdate => ({
  context: { electionDelayMs: electionDelay(context, "failover", 0) },
});

/**
 * Makes a failover repeat a failed round soon, because a voter that had not noticed the failure yet
 * ignored the request.
 */
export const shortenTimeouts = (): RaftUpdate => ({
  context: { timeoutDivisor: FAILOVER_DIVISOR },
});

/**
 * Between sites, a pre-vote outlasts a turn, so two voters would grant each other's and split the
 * vote. The later one gives up. That ends its shortened timeouts, so it yields only once, even to a
 * node that receives no replies. A voter that still awaits its turn keeps it.
 */
export const yieldsFailoverTurn = (context: RaftContext, event: On<"PreVote">): boolean =>
  context.timeoutDivisor > 1 && event.sender.from < context.id && grantsPreVote(context, event);

/**
 * Lets the others campaign before a leader that stepped down because nothing committed. It has the
 * longest log, so it would often win again.
 */
export const postponeCampaign = ({ timing }: RaftContext): RaftUpdate => ({
  context: { electionPenaltyMs: STALLED_PENALTY_TIMEOUTS * timing.electionTimeoutMs },
});

/** The only voter in a cluster has no leader to wait for, so it campaigns without a delay. */
export const isLoneVoter = (context: RaftContext): boolean =>
  mayVote(context) && otherVoters(context).length === 0;
