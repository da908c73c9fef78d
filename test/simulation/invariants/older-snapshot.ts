import { isSameSnapshot } from "../../../src/model/types";
import type { Invariant } from "../invariant";

/**
 * I17: a log is cut no further than to the older of the two snapshots that are kept, or to nowhere
 * while there is one: so that this one and the log can stand in for the newest, should its file be
 * damaged. A log that begins anew behind an installed snapshot connects to that one alone.
 */
export const olderSnapshot: Invariant = {
  name: "I17 older snapshot connects",
  watch: (_, violate) => ({
    onChanged(node, after, before) {
      const { baseIndex } = after.log;
      if (before === null || baseIndex === before.log.baseIndex || node.life.isOver) return;
      const { receiving } = before;
      const { snapshot } = after;
      if (receiving && snapshot && isSameSnapshot(receiving.snapshot, snapshot)) return;
      const [, older] = node.running?.snapshots.published ?? [];
      if (baseIndex <= (older?.lastIndex ?? 0)) return;
      violate(`node ${node.id} cuts its log to ${baseIndex}, older snapshot ${older?.lastIndex}`);
    },
  }),
};
