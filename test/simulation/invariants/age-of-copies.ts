import type { Invariant } from "../invariant";

/**
 * I15: every node's reported staleness is a true upper bound. It is checked whenever a message from
 * the leader lowers it.
 */
export const ageOfCopies: Invariant = {
  name: "I15 staleness bound",
  watch: ({ freshness }, violate) => ({
    onChanged(node, after, before) {
      const isNews =
        after.leaderRound !== before?.leaderRound || after.commitIndex !== before.commitIndex;
      if (!isNews || !node.running || node.life.isOver) return;
      const { actor, projection } = node.running;
      const ageMs = actor.parts.rounds.stalenessMs(actor.appliedIndex);
      if (ageMs === null) return;
      const owed = freshness.owed(node, ageMs);
      if (projection.appliedIndex >= owed) return;
      violate(
        `node ${node.id} reports a staleness of at most ${ageMs} ms but has applied only ` +
          `${projection.appliedIndex}; entry ${owed} was committed earlier than that`,
      );
    },
  }),
};
