import { cutLog } from "../../../src/machines/raft/snapshots";
import { OLDER_SNAPSHOT_COVERED } from "../check-names";
import { type Mutant, ruleOn } from "./mutant";

export const cutToTheNewest: Mutant = {
  id: "truncated-to-newest-snapshot",
  bug: "The log is truncated up to the newest snapshot, so the older one is unusable.",
  source: "ours: a bug that no other test detected",
  caughtBy: [OLDER_SNAPSHOT_COVERED],
  actions: {
    cutLog: ruleOn(["snapshot.published"], (context, event) =>
      cutLog(context, { ...event, baseIndex: event.snapshot.lastIndex }),
    ),
  },
};
