import { raftKinds } from "../../../src/codec/messages";
import type { NodeId, Term } from "../../../src/model/types";
import { KNOWN_LEADER } from "../check-names";
import type { Invariant } from "./invariant";

/**
 * A node's known leader has acted as the leader of the node's current term (Raft §5.2). A
 * leader names itself, and a node with a known leader is not campaigning.
 */
export const knownLeader: Invariant = {
  name: KNOWN_LEADER,
  watch: (_, violate) => {
    const senders = new Map<Term, Set<NodeId>>();
    return {
      onSent({ id }, sent) {
        if (sent.kind !== raftKinds.AppendEntries || sent.decoded.kind !== "raft") return;
        const { term } = sent.decoded.message;
        const inTerm = senders.get(term);
        if (inTerm === undefined) senders.set(term, new Set([id]));
        else inTerm.add(id);
      },
      onChanged(node, after, before) {
        const { currentTerm, election, lastTransfer, leaderId, leadership } = after;
        const isSame =
          before?.leaderId === leaderId &&
          before.currentTerm === currentTerm &&
          (before.leadership === null) === (leadership === null);
        if (isSame || node.process.isOver) return;
        if ((leaderId === node.id) !== (leadership !== null)) {
          violate(`node ${node.id} has leader ID ${leaderId}, which contradicts its state`);
        }
        if (leaderId === null || leaderId === node.id) return;
        if (election !== null || lastTransfer !== null) {
          violate(`node ${node.id} follows ${leaderId} but keeps state from its previous role`);
        }
        if (!senders.get(currentTerm)?.has(leaderId)) {
          violate(
            `node ${node.id} wrongly treats ${leaderId} as the leader of term ${currentTerm}`,
          );
        }
      },
    };
  },
};
