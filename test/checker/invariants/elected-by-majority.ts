import { raftKinds } from "../../../src/codec/messages";
import { majority, votersOf } from "../../../src/machines/raft/context";
import type { NodeId, Term } from "../../../src/model/types";
import { ELECTED_BY_MAJORITY } from "../check-names";
import type { Invariant } from "./invariant";

/**
 * A leader was elected by a majority of voters in its term (Raft §5.2). This counts the votes
 * really sent, and the candidate's own only once it is durable.
 */
export const electedByMajority: Invariant = {
  name: ELECTED_BY_MAJORITY,
  watch: (_, violate) => {
    const grants = new Map<Term, Map<NodeId, NodeId>>();
    return {
      onSent(sender, sent) {
        if (sent.kind !== raftKinds.RequestVoteReply || sent.decoded.kind !== "raft") return;
        const { message } = sent.decoded;
        if (message.type !== "RequestVoteReply" || !message.granted) return;
        const inTerm = grants.get(message.term) ?? new Map<NodeId, NodeId>();
        grants.set(message.term, inTerm.set(sender.id, sent.to));
      },
      onChanged(node, after, before) {
        const isElected =
          after.leadership !== null &&
          (!before?.leadership || before.currentTerm !== after.currentTerm);
        if (!isElected) return;
        const { currentTerm } = after;
        const { term, votedFor } = node.durableHardState;
        if (term !== currentTerm || votedFor !== node.id) {
          violate(`node ${node.id} leads term ${currentTerm} without a durable vote for itself`);
        }
        const voters = votersOf(after);
        const votes = voters.filter(
          ({ id }) => id === node.id || grants.get(currentTerm)?.get(id) === node.id,
        );
        if (votes.length < majority(voters.length)) {
          violate(`node ${node.id} leads term ${currentTerm} with ${votes.length} votes`);
        }
      },
    };
  },
};
