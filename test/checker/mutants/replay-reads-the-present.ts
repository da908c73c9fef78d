import { LOG_ORDER } from "../check-names";
import type { Mutant } from "./mutant";
import { readingAt } from "./reading-elsewhere";
import { get, put, transact } from "./transacting";

export const replayReadsThePresent: Mutant = {
  id: "replay-reads-the-present",
  bug: "A retried transaction returns the current state instead of its original reads.",
  source: "ours: cached results contain no values",
  caughtBy: [LOG_ORDER],
  patches: readingAt((_, current) => current),
  script: {
    seedsMax: 1,
    play(stage) {
      const { askAgain } = transact(stage, [put("first"), get]);
      transact(stage, [put("second")]);
      askAgain();
    },
  },
};
