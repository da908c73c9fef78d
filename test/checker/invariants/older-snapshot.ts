import { isSameSnapshot } from "../../../src/model/types";
import { OLDER_SNAPSHOT_COVERED } from "../check-names";
import type { Invariant } from "./invariant";
import { isSegment } from "./stored-log";

/**
 * The log is truncated only up to the older of the two retained snapshots, and not at all
 * while there is one, so that a node can recover if the newest is damaged. That does not apply to
 * a log that was reset by an installed snapshot, or that is damaged itself.
 */
export const olderSnapshot: Invariant = {
  name: OLDER_SNAPSHOT_COVERED,
  watch: ({ exemptions, rottenOf }, violate) => ({
    onChanged(node, after, before) {
      const { baseIndex } = after.log;
      if (before === null || baseIndex === before.log.baseIndex || node.process.isOver) return;
      const { receiving } = before;
      const { snapshot } = after;
      if (receiving && snapshot && isSameSnapshot(receiving.snapshot, snapshot)) return;
      const [, older] = node.running?.snapshots.published ?? [];
      if (baseIndex <= (older?.lastIndex ?? 0)) return;
      if (exemptions.applies("damagedLog", [...rottenOf(node)].some(isSegment))) return;
      violate(`node ${node.id} truncates to ${baseIndex}, past snapshot ${older?.lastIndex}`);
    },
  }),
};
