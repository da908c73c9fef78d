import type { Mutant } from "./mutant";
import { readingAt } from "./reading-elsewhere";
import { get, put, transact } from "./transacting";

export const replayReadsThePresent: Mutant = {
  id: "T4",
  bug: "A retried transaction returns the current state instead of its original reads.",
  source: "ours: cached results contain no values",
  caughtBy: ["I14 I15"],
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
