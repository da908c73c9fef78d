import type { Term } from "../../model/types";
import type { SimulatedNode } from "../node/node";
import type { SafetyProperty } from "./safety-property";

/**
 * A committed entry is in the log of every leader of a later term (Raft figure 3). A node that
 * was paused during its election may resume as the leader of an old term, and need not have later
 * commits.
 */
export const leaderCompleteness = {
  name: "leader completeness",
  watch: ({ cluster, globalState }, violate) => {
    let checkedIndex = globalState.committedIndex;
    const check = (leader: SimulatedNode, term: Term) => {
      const index = globalState.committedBefore(term);
      if (globalState.holdsCommitted(leader, index)) return;
      violate(`leader ${leader.id} of term ${term} lacks a committed entry at or before ${index}`);
    };
    return {
      onChanged(node, after, before) {
        const isElected =
          after.leadership !== null &&
          (before === null || before.leadership === null || after.currentTerm > before.currentTerm);
        if (isElected) check(node, after.currentTerm);
      },
      onEvent() {
        if (globalState.committedIndex === checkedIndex) return;
        checkedIndex = globalState.committedIndex;
        // A deposed leader may commit late. Its successors must already have those entries.
        for (const node of cluster.nodes) {
          const context = node.running?.actor.raft.context;
          if (context?.leadership) check(node, context.currentTerm);
        }
      },
    };
  },
} as const satisfies SafetyProperty;
