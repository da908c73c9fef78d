import { raftKinds } from "../../../src/codec/messages";
import type { Term } from "../../../src/model/types";
import { contextOf, type Invariant } from "../invariant";

/**
 * I14: a planned transfer leaves no client in doubt, and none happens after it was given up. A
 * TimeoutNow may arrive at any later time, and then costs its sender the term. So a leader sends
 * one only when all that it has appended is committed, and appends nothing more in that term.
 */
export const plannedTransfer: Invariant = {
  name: "I14 planned transfer",
  watch: (_, violate) => {
    const terms = new Set<Term>();
    return {
      onSent(sender, { decoded, kind }) {
        if (kind !== raftKinds.TimeoutNow || decoded.kind !== "raft") return;
        terms.add(decoded.message.term);
        const { commitIndex, log } = contextOf(sender);
        if (commitIndex === log.lastIndex) return;
        violate(`leader ${sender.id} hands over at ${log.lastIndex}, committed are ${commitIndex}`);
      },
      onAppended(node, entries) {
        const { currentTerm, leadership } = contextOf(node);
        if (leadership === null || !terms.has(currentTerm)) return;
        violate(
          `leader ${node.id} of term ${currentTerm} appends entry ${entries[0]?.index} after it ` +
            "has asked another to take over",
        );
      },
    };
  },
};
