import { cutLog } from "../../../src/machines/raft/snapshots";
import { type Mutant, ruleOn } from "./mutant";

export const cutToTheNewest: Mutant = {
  id: "M43o",
  bug: "The log is truncated up to the newest snapshot, so the older one is unusable.",
  source: "ours: a bug that no other test detected",
  caughtBy: ["I17 log covers the older snapshot"],
  actions: {
    cutLog: ruleOn(["snapshot.published"], (context, event) =>
      cutLog(context, { ...event, baseIndex: event.snapshot.lastIndex }),
    ),
  },
};
