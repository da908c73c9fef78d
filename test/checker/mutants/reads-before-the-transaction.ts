import { LOG_ORDER } from "../check-names";
import type { Mutant } from "./mutant";
import { readingAt } from "./reading-elsewhere";
import { get, put, transact } from "./transacting";

export const readsBeforeTheTransaction: Mutant = {
  id: "reads-before-the-transaction",
  bug: "A transaction reads the state before it, and not what it has written itself.",
  source: "ours: operations run in order",
  caughtBy: [LOG_ORDER],
  patches: readingAt(({ changes, revision }) => revision - Math.sign(changes)),
  script: {
    seedsMax: 1,
    play(stage) {
      transact(stage, [put("written"), get]);
    },
  },
};
