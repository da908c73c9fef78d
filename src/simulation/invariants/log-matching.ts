import type { SafetyProperty } from "./safety-property";

/**
 * "if two logs contain an entry with the same index and term, then the logs are identical in
 * all entries up through the given index" (Raft figure 3): payloads and times included.
 */
export const logMatching = {
  name: "log matching",
  watch: ({ globalState }, violate) => ({
    onAppended(node, entries) {
      for (const { index, term } of entries) {
        const chain = node.witness.chainAt(index) ?? 0;
        const known = globalState.sight(index, { term, chain });
        if (known !== null && known.chain !== chain) {
          violate(`the log of node ${node.id} differs at or before entry ${index} of term ${term}`);
        }
      }
    },
  }),
} as const satisfies SafetyProperty;
