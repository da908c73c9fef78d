/** Finds the node IDs in a message. */

/** A refused handshake quotes the IDs of another cluster, so it is matched whole and skipped. */
const FOREIGN = /node \d+ belongs to cluster \w+, node \d+/;
/** In "c (node 5)", the ID explains the name. In "1 of 3 voters (node 5)", it does not. */
const IDS = /\b(?!(?<=(?<!voters |votes )\()node \d+\))(?:nodes (?:\d+, )*\d+ and|node) \d+/;
/** What follows the digits of a name such as `1-eu`, or an ID in a statement about that ID. */
const KEEPS_DIGITS = /[.-]*\w| is already a member| (?:has the name|is named|is now named) /;
const MENTION = new RegExp(`${FOREIGN.source}|${IDS.source}(?!${KEEPS_DIGITS.source})`, "g");

/** Replaces each ID with the name from `nameOf`. A node without a name keeps its ID. */
export function replaceNodeIds(
  message: string,
  nameOf: (id: number) => string | null | undefined,
): string {
  return message.replace(MENTION, (mention) =>
    mention.includes("cluster")
      ? mention
      : mention.replace(/\d+/g, (id) => nameOf(Number(id)) ?? id),
  );
}
