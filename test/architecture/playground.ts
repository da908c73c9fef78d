/** The playground can switch off Raft's safety rules, so no other code may import it. */
import { importsOf } from "./imports";
import { type Rule, violationAt } from "./source";

export const PLAYGROUND = "src/ui/playground/";

/**
 * Every import that leads into the playground starts there, so no chain of imports reaches it from
 * a node. Nodes serve it as a bundle, which they build from its files without loading them.
 */
export const playgroundIsIsolated: Rule = (source) => {
  if (source.path.startsWith(PLAYGROUND) || source.path.startsWith("test/")) return [];
  return importsOf(source)
    .filter(({ target }) => target?.startsWith(PLAYGROUND))
    .map(({ node }) => violationAt(source, node, "only the playground may import its own files"));
};
