import type { LogIndex, Term } from "../../../src/model/types";
import { LEADER_APPEND_ONLY } from "../check-names";
import { contextOf, type Invariant } from "./invariant";

/**
 * A leader never overwrites or deletes its entries (Raft figure 3), and appends only entries of
 * its own term. Every entry first appears in its leader's log.
 */
export const leaderAppendOnly: Invariant = {
  name: LEADER_APPEND_ONLY,
  watch: (_, violate) => {
    /** The terms of the entries created at each index. */
    const created: Set<Term>[] = [];
    const wasCreated = (index: LogIndex, term: Term) => created[index]?.has(term) ?? false;
    return {
      onAppended(node, entries, replaced) {
        const { currentTerm, leadership } = contextOf(node);
        const isLeader = leadership !== null;
        if (isLeader && replaced > 0) violate(`leader ${node.id} replaces ${replaced} entries`);
        for (const { index, term } of entries) {
          if (isLeader && term !== currentTerm) {
            violate(`leader ${node.id} of term ${currentTerm} appends entry ${index} of ${term}`);
          }
          if (!isLeader && !wasCreated(index, term)) {
            violate(`entry ${index} of term ${term} first appears on non-leader ${node.id}`);
          }
          created[index] ??= new Set();
          created[index].add(term);
        }
      },
    };
  },
};
