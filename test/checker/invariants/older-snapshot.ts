import { isSameSnapshot } from "../../../src/model/types";
import type { Invariant } from "./invariant";

/**
 * I17: the log is truncated only up to the older of the two retained snapshots, and not at all
 * while there is one, so that a node can recover if the newest is damaged. The exception is a log
 * that was reset by an installed snapshot.
 */
export const olderSnapshot: Invariant = {
  name: "I17 log covers the older snapshot",
  watch: (_, violate) => ({
    onChanged(node, after, before) {
      const { baseIndex } = after.log;
      if (before === null || baseIndex === before.log.baseIndex || node.process.isOver) return;
      const { receiving } = before;
      const { snapshot } = after;
      if (receiving && snapshot && isSameSnapshot(receiving.snapshot, snapshot)) return;
      const [, older] = node.running?.snapshots.published ?? [];
      if (baseIndex <= (older?.lastIndex ?? 0)) return;
      violate(`node ${node.id} truncates to ${baseIndex}, past snapshot ${older?.lastIndex}`);
    },
  }),
};
