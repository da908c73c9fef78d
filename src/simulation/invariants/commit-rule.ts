import { votersOf } from "../../machines/raft/context";
import type { SafetyProperty } from "./safety-property";

/**
 * A leader commits by counting replicas only for an entry of its current term (§5.4.2), and
 * only when the log up to it is durable on a majority of the current voters.
 */
export const commitRule = {
  name: "commit rule",
  watch: ({ globalState }, violate) => ({
    onChanged(node, after, before) {
      if (before === null || after.commitIndex === before.commitIndex) return;
      const led = after.leadership === null ? before : after;
      if (led.leadership === null) return;
      const index = after.commitIndex;
      // A leader deposed in this event may have received its successor's commits.
      if (after.leadership === null && index <= globalState.committedIndex) return;
      const term = node.witness.termAt(index);
      if (term !== led.currentTerm) {
        const entry = `entry ${index} of term ${term}`;
        violate(`leader ${node.id} of term ${led.currentTerm} commits ${entry}`);
      }
      if (!globalState.isOnQuorum(votersOf(led), index, node.witness.chainAt(index))) {
        violate(`leader ${node.id} commits entry ${index} before it is durable on a quorum`);
      }
      globalState.commit(node, led, index);
    },
  }),
} as const satisfies SafetyProperty;
