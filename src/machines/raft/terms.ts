/** Rules for terms (Raft §5.1), the logical clock that identifies stale messages. */
import type { OutgoingRaftMessage, RaftMessage } from "../../model/messages";
import { logIndex, type Term, term } from "../../model/types";
import { NO_UPDATE } from "./context";
import type { Delivered, On, RaftContext, RaftUpdate, Received } from "./types";

/**
 * "If RPC request or response contains term T > currentTerm: set currentTerm = T" (figure 2).
 * `votedFor` is cleared only when the term increases.
 */
export const adoptTerm = (_: RaftContext, { message }: On<"received">): RaftUpdate => ({
  context: { ...initialTermState(message.term), leaderId: null },
  effects: [{ type: "persistHardState", hardState: { term: message.term, votedFor: null } }],
});

/** Returns the fields that are reset at the start of a term. */
export const initialTermState = (currentTerm: Term) =>
  ({ currentTerm, votedFor: null, verifiedIndex: logIndex(0), leaderRound: 0 }) as const;

export const nextTerm = (current: Term): Term => term(current + 1);

/**
 * "If a server receives a request with a stale term number, it rejects the request" (§5.1). The
 * rejection carries this node's term, so that the sender steps down. Stale replies are dropped.
 */
export function answerWithOwnTerm(context: RaftContext, event: On<"received">): RaftUpdate {
  const message = buildRejection(event.message, context.currentTerm);
  return message === null ? NO_UPDATE : { effects: [{ type: "send", to: event.from, message }] };
}

function buildRejection(message: RaftMessage, currentTerm: Term): OutgoingRaftMessage | null {
  switch (message.type) {
    case "PreVote":
      return { type: "PreVoteReply", term: currentTerm, granted: false };
    case "RequestVote":
      return { type: "RequestVoteReply", term: currentTerm, granted: false };
    case "AppendEntries":
      return {
        type: "AppendEntriesReply",
        term: currentTerm,
        // The request's round is from an earlier term. Echoing it could confirm a later read.
        round: 0,
        accepted: false,
        prevLogIndex: message.prevLogIndex,
        conflictTerm: null,
        conflictIndex: message.prevLogIndex,
      };
    case "InstallSnapshot":
      return {
        type: "InstallSnapshotReply",
        term: currentTerm,
        round: 0,
        snapshot: message.snapshot,
        receivedBytes: 0,
      };
    default:
      return null;
  }
}

/** A candidate or leader becomes a follower in a higher term. */
export const supersedeTerm = (): RaftUpdate => ({ events: [{ type: "term.superseded" }] });

/** Passes the message to the current role within the same step. */
export const deliver = (_: RaftContext, event: On<"received">): RaftUpdate => ({
  events: [toMessageEvent(event)],
});

/** Wraps a message as an event of the same type. TypeScript cannot correlate the two types. */
export const toMessageEvent = (sender: Received): Delivered =>
  ({ type: sender.message.type, sender, message: sender.message }) as Delivered;
