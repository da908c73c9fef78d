import { FOLLOWER_COMMIT } from "../check-names";
import type { Invariant } from "./invariant";

/**
 * A follower commits only entries that a leader has committed and that match the leader's log.
 */
export const followerCommit: Invariant = {
  name: FOLLOWER_COMMIT,
  watch: ({ globalState }, violate) => ({
    onChanged(node, { commitIndex, leadership, verifiedIndex }, before) {
      if (leadership !== null || commitIndex === (before?.commitIndex ?? 0)) return;
      // A node killed during the step may not have updated its log yet.
      if (node.process.isOver) return;
      if (commitIndex > globalState.committedIndex) {
        violate(`node ${node.id} commits entry ${commitIndex}, which no leader has committed`);
      }
      if (!globalState.holdsCommitted(node, commitIndex)) {
        violate(`entry ${commitIndex} of node ${node.id} differs from the committed entry`);
      }
      if (before !== null && !before.leadership && commitIndex > verifiedIndex) {
        violate(`node ${node.id} commits ${commitIndex} but has verified only ${verifiedIndex}`);
      }
    },
  }),
};
