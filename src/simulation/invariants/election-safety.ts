import type { SafetyProperty } from "./safety-property";

/** "at most one leader can be elected in a given term" (Raft figure 3). */
export const electionSafety = {
  name: "election safety",
  watch: ({ globalState }, violate) => ({
    onChanged(node, { currentTerm, leadership }) {
      if (leadership === null) return;
      const known = globalState.leaders.getOrInsert(currentTerm, node.id);
      if (known !== node.id) {
        violate(`nodes ${known} and ${node.id} both lead term ${currentTerm}`);
      }
    },
  }),
} as const satisfies SafetyProperty;
