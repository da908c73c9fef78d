import { inspect } from "../../support/inspect";
import { VERIFIED_INDEX } from "../check-names";
import type { Invariant } from "./invariant";

/**
 * A follower's log up to its verified index matches its leader's log (§5.3), because it will
 * acknowledge and commit those entries.
 */
export const verifiedIndexIsTrue: Invariant = {
  name: VERIFIED_INDEX,
  watch: ({ cluster, globalState }, violate) => ({
    onChanged(node, { commitIndex, currentTerm, leadership, verifiedIndex }, before) {
      if (leadership !== null || verifiedIndex === 0 || node.process.isOver) return;
      if (verifiedIndex === before?.verifiedIndex && currentTerm === before.currentTerm) return;
      const leaderId = globalState.leaders.get(currentTerm);
      const leader = leaderId === undefined ? null : cluster.member(leaderId);
      const leading = inspect(leader)?.context;
      // The term has no leader now, so there is no log to compare with.
      if (!leader || !leading?.leadership || leading.currentTerm !== currentTerm) {
        // Committed entries, such as those of a snapshot, are in every future leader's log.
        const isCommitted =
          verifiedIndex <= commitIndex && globalState.holdsCommitted(node, commitIndex);
        if (leaderId === undefined && !isCommitted) {
          violate(
            `node ${node.id} has verified ${verifiedIndex} in leaderless term ${currentTerm}`,
          );
        }
        return;
      }
      const chain = node.witness.chainAt(verifiedIndex);
      if (chain !== undefined && chain === leader.witness.chainAt(verifiedIndex)) return;
      violate(`node ${node.id} has verified ${verifiedIndex}, where leader ${leader.id} differs`);
    },
  }),
};
