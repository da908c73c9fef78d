import type { RaftMessage } from "../../../src/model/messages";
import type { NodeId } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { isRaftMessage } from "../../../src/simulation/node/observer";
import { VOTE_ONCE } from "../check-names";
import type { Invariant } from "./invariant";

/** Returns the vote that a message implies for its term, or null. */
function voteIn(message: RaftMessage, from: NodeId, to: NodeId): NodeId | null {
  if (message.type === "RequestVote") return from;
  return message.type === "RequestVoteReply" && message.granted ? to : null;
}

/** Whether a message names a term that its sender is not in. */
const isAboutFuture = (message: RaftMessage): boolean =>
  message.type === "PreVote" || (message.type === "PreVoteReply" && message.granted);

/**
 * A node votes for at most one candidate per term, even across restarts, and sends a term or
 * vote only after it is durable.
 */
export const voteOnce: Invariant = {
  name: VOTE_ONCE,
  watch: ({ mayForgetVotes }, violate) => {
    const votes = new Map<string, NodeId>();
    const checkDurable = (sender: SimulatedNode, message: RaftMessage, vote: NodeId | null) => {
      const { term, votedFor } = sender.durableHardState;
      if (message.term > term) {
        violate(
          `node ${sender.id} sends ${message.type} of term ${message.term}, durable: ${term}`,
        );
      }
      if (vote !== null && message.term === term && vote !== votedFor) {
        violate(`node ${sender.id} votes for ${vote} in term ${term}, durable: ${votedFor}`);
      }
    };
    return {
      onSent(sender, { bytes, decoded, from, to }) {
        if (!isRaftMessage(bytes) || decoded.kind !== "raft") return;
        const { message } = decoded;
        if (isAboutFuture(message)) return;
        const vote = voteIn(message, from, to);
        checkDurable(sender, message, vote);
        if (vote === null) return;
        const voterInTerm = `${from} of ${sender.running?.identity.clusterId} in ${message.term}`;
        const known = votes.get(voterInTerm) ?? vote;
        if (known !== vote && !mayForgetVotes(sender))
          violate(`node ${voterInTerm} votes for ${known} and for ${vote}`);
        votes.set(voterInTerm, vote);
      },
    };
  },
};
