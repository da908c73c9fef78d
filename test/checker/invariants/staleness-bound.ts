import { inspect } from "../../support/inspect";
import { STALENESS_BOUND } from "../check-names";
import type { Invariant } from "./invariant";

/**
 * Every node's reported staleness is a true upper bound. It is checked whenever a message from
 * the leader lowers it.
 */
export const stalenessBound: Invariant = {
  name: STALENESS_BOUND,
  watch: ({ freshness }, violate) => ({
    onChanged(node, after, before) {
      const isNew =
        after.leaderRound !== before?.leaderRound || after.commitIndex !== before.commitIndex;
      if (!isNew || !node.running || node.process.isOver) return;
      const { actor, projection } = node.running;
      const ageMs = inspect(actor).rounds.stalenessMs(actor.appliedIndex);
      if (ageMs === null) return;
      const requiredIndex = freshness.owed(node, ageMs);
      if (projection.appliedIndex >= requiredIndex) return;
      violate(
        `node ${node.id} reports a staleness of at most ${ageMs} ms but has applied only ` +
          `${projection.appliedIndex}; entry ${requiredIndex} was committed earlier than that`,
      );
    },
  }),
};
