/** Chooses the ID of a member that is added without one. */
import { type NodeId, nodeId } from "./types";

/** Peers and the log cannot read a larger number. */
export const MEMBER_ID_MAX = Number.MAX_SAFE_INTEGER;

export const MEMBER_IDS_EXHAUSTED =
  `there is no next member ID, because the highest one, ${MEMBER_ID_MAX}, has been used: ` +
  "add the member under an unused ID with `balsa members add`";

/** Returns the ID after those of all current and removed members, or null if there is none. */
export function nextMemberId(used: readonly NodeId[]): NodeId | null {
  const highest = Math.max(0, ...used);
  return highest < MEMBER_ID_MAX ? nodeId(highest + 1) : null;
}
