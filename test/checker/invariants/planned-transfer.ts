import { raftKinds } from "../../../src/codec/messages";
import { isParticipating, isVoter } from "../../../src/machines/raft/context";
import type { Term } from "../../../src/model/types";
import { PLANNED_TRANSFER } from "../check-names";
import { contextOf, type Invariant } from "./invariant";

/**
 * A planned transfer leaves no write with an unknown outcome. TimeoutNow can arrive
 * arbitrarily late and end the sender's term, so a leader sends it only when its whole log is
 * committed, and appends nothing more in that term.
 *
 * Only a founder that leads before its disk is bound stays in its term. It may not campaign, and
 * the others may have no quorum until it appends its binding.
 */
export const plannedTransfer: Invariant = {
  name: PLANNED_TRANSFER,
  watch: (_, violate) => {
    const terms = new Set<Term>();
    return {
      onSent(sender, { decoded, kind }) {
        if (kind !== raftKinds.TimeoutNow || decoded.kind !== "raft") return;
        const context = contextOf(sender);
        const { commitIndex, log } = context;
        const isUnbound = isVoter(context, sender.id) && !isParticipating(context);
        if (!isUnbound) terms.add(decoded.message.term);
        if (commitIndex === log.lastIndex) return;
        violate(`leader ${sender.id} transfers at ${log.lastIndex}, commit index ${commitIndex}`);
      },
      onAppended(node, entries) {
        const { currentTerm, leadership } = contextOf(node);
        if (leadership === null || !terms.has(currentTerm)) return;
        violate(
          `leader ${node.id} of term ${currentTerm} appends entry ${entries[0]?.index} after it ` +
            "has sent TimeoutNow",
        );
      },
    };
  },
};
