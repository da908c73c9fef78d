import { INDEX_ORDER } from "../check-names";
import type { Invariant } from "./invariant";

/**
 * Indexes obey base <= snapshot <= applied <= commit <= last, and the Raft context matches the
 * stored log.
 */
export const indexOrder: Invariant = {
  name: INDEX_ORDER,
  watch: (_, violate) => ({
    onChanged(node, { commitIndex, durableIndex, log, snapshot }) {
      // A node killed during a step has not performed all its effects.
      if (node.process.isOver) return;
      const { lastIndex } = node.witness;
      const applied = node.running?.actor.appliedIndex ?? 0;
      const snapshotIndex = snapshot?.lastIndex ?? 0;
      if (log.baseIndex > snapshotIndex) {
        violate(`node ${node.id} truncated to ${log.baseIndex}, past snapshot ${snapshotIndex}`);
      }
      if (log.baseIndex !== node.running?.log.baseIndex) {
        violate(`node ${node.id} has base index ${log.baseIndex}, which differs from its log`);
      }
      if (snapshotIndex > applied) {
        violate(`node ${node.id} has a snapshot of ${snapshotIndex}, applied ${applied}`);
      }
      if (applied > commitIndex) violate(`node ${node.id} applied ${applied} of ${commitIndex}`);
      if (commitIndex > log.lastIndex) {
        violate(`node ${node.id} has commit index ${commitIndex}, last index ${log.lastIndex}`);
      }
      if (durableIndex > log.lastIndex) {
        violate(`node ${node.id} has durable index ${durableIndex}, last index ${log.lastIndex}`);
      }
      if (log.lastIndex !== lastIndex || log.lastTerm !== node.witness.termAt(lastIndex)) {
        violate(`node ${node.id} has last index ${log.lastIndex}, but its log has ${lastIndex}`);
      }
    },
  }),
};
