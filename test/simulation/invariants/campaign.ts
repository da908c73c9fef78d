import { raftKinds } from "../../../src/codec/messages";
import { configurationAt, majority, votersOf } from "../../../src/machines/raft/context";
import type { RaftContext } from "../../../src/machines/raft/types";
import type { NodeId, Term } from "../../../src/model/types";
import type { Invariant } from "../invariant";

/** Whether the node is a voter in its latest or its last committed configuration. */
const isVoterYet = (context: RaftContext, id: NodeId): boolean =>
  [
    ...votersOf(context),
    ...configurationAt(context, context.commitIndex).configuration.voters,
  ].some((voter) => voter.id === id);

/**
 * A node increments its term only if it is a voter and has won a pre-vote (Thesis §9.6), has
 * received TimeoutNow (§3.10), or has sent one that had no effect. A node whose removal is not
 * known to be committed may still be a candidate (§4.2.2), but its own vote does not count.
 */
export const campaignIsWanted: Invariant = {
  name: "I2 campaign is wanted",
  watch: (_, violate) => {
    /** The granted pre-votes, by candidate and term. */
    const willing = new Map<string, Set<NodeId>>();
    const told = new Set<string>();
    const placeOf = (candidate: NodeId, term: Term | number) => `${candidate} in ${term}`;
    return {
      onSent({ id }, sent) {
        const isOfInterest =
          sent.kind === raftKinds.PreVoteReply || sent.kind === raftKinds.TimeoutNow;
        if (!isOfInterest || sent.decoded.kind !== "raft") return;
        const { message } = sent.decoded;
        if (message.type === "TimeoutNow") {
          told.add(placeOf(sent.to, message.term)).add(placeOf(id, message.term));
        }
        if (message.type !== "PreVoteReply" || !message.granted) return;
        const place = placeOf(sent.to, message.term);
        const known = willing.get(place);
        if (known === undefined) willing.set(place, new Set([id]));
        else known.add(id);
      },
      onChanged({ id }, after, before) {
        const { currentTerm, votedFor } = after;
        if (before === null || votedFor !== id || currentTerm === before.currentTerm) return;
        const voters = votersOf(after);
        if (!isVoterYet(after, id)) {
          violate(`node ${id} campaigns in term ${currentTerm} and is no voter`);
        }
        if (told.has(placeOf(id, currentTerm - 1))) return;
        const grants = willing.get(placeOf(id, currentTerm));
        const wanting = voters.filter((voter) => voter.id === id || grants?.has(voter.id));
        if (wanting.length >= majority(voters.length)) return;
        violate(`node ${id} campaigns in term ${currentTerm}, wanted by ${wanting.length}`);
      },
    };
  },
};
