/** Shows the names of nodes in diagnostic messages, which are composed with node IDs. */
import { type Configuration, membersOf } from "../../model/types";

/**
 * The first alternative skips a refused handshake, which quotes the IDs of another cluster. The
 * lookahead skips a name that starts with digits, such as `1-eu`.
 */
const MENTION =
  /node \d+ belongs to cluster \w+, node \d+|\b(?:nodes (?:\d+, )*\d+ and|node) \d+(?![.-]*\w)/g;

/** Replaces "node 5" with "node c", and "nodes 1 and 5" with "nodes a and c". */
export function withNodeNames(message: string, configuration: Configuration): string {
  const nameOf = (id: string) =>
    membersOf(configuration).find((member) => member.id === Number(id))?.name ?? id;
  return message.replace(MENTION, (mention) =>
    mention.includes("cluster") ? mention : mention.replace(/\d+/g, nameOf),
  );
}
