import { GroupCommit } from "../../../src/store/log/group-commit";
import { SEGMENT_POSTPONED } from "../check-names";
import { type Mutant, replace } from "./mutant";

/** It has no script, and so proves that random runs reach the postponement. */
export const segmentDuringStall: Mutant = {
  id: "segment-during-stall",
  bug: "A new segment starts during a stalled sync, and its blocking syncs freeze the node.",
  source: "Balsa 0.7.0",
  caughtBy: [SEGMENT_POSTPONED],
  firstSeed: 38,
  patches: (countCall) => [
    replace<() => number>(GroupCommit.prototype, "pendingMs", () => () => {
      countCall();
      return 0;
    }),
  ],
};
