import { isSameSnapshot } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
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
  watch: ({ exemptions, rottenOf }, violate) => {
    /** Each damaged segment explains one truncation. */
    const excused = new Map<SimulatedNode, number>();
    return {
      onChanged(node, after, before) {
        const { baseIndex } = after.log;
        if (before === null || baseIndex === before.log.baseIndex || node.process.isOver) return;
        const { receiving } = before;
        const { snapshot } = after;
        if (receiving && snapshot && isSameSnapshot(receiving.snapshot, snapshot)) return;
        const [, older] = node.running?.snapshots.published ?? [];
        if (baseIndex <= (older?.lastIndex ?? 0)) return;
        const count = (excused.get(node) ?? 0) + 1;
        excused.set(node, count);
        const damaged = [...rottenOf(node)].filter(isSegment);
        if (exemptions.applies("damagedLog", count <= damaged.length)) return;
        violate(`node ${node.id} truncates to ${baseIndex}, past snapshot ${older?.lastIndex}`);
      },
    };
  },
};
