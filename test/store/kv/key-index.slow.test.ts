/** The slow cases of `key-index.test.ts`. */

import { describe, test } from "bun:test";
import { seededRandom } from "../../support/seeded-random";
import {
  changedAt,
  checkReads,
  checkSubtree,
  ensure,
  existsAt,
  Modelled,
  numbered,
  randomKey,
  rootOf,
} from "./key-index-setup";

describe("KeyIndex", () => {
  test.each([4, 5, 8])(
    "summarizes its keys after every split and merge, with nodes of %d",
    (capacity) => {
      const random = seededRandom(`key index summaries ${capacity}`);
      const { below, pick } = random;
      const model = new Modelled(capacity);
      for (let step = 0; step < 1500; step++) {
        const entries = [...model.keys.values()];
        const deleted = entries.filter((entry) => !existsAt(entry, Infinity));
        const phase = step % 500;
        const isShrinking = phase >= 150;
        if (deleted.length > (phase < 400 ? 10 : 0) && below(100) < (isShrinking ? 60 : 5)) {
          // Like a compaction, this removes the oldest deletion and keeps the later revisions.
          model.remove(deleted.reduce((a, b) => (changedAt(a) < changedAt(b) ? a : b)).key);
        } else if (entries.length > 0 && below(100) < (isShrinking ? 95 : 15)) {
          model.write(pick(entries).key, below(10) === 0);
        } else model.write(below(3) === 0 ? numbered(step) : randomKey(random), true);
        ensure(checkSubtree(model, rootOf(model)).length === model.keys.size, "no key is lost");
        if (step % 10 === 0) checkReads(model, random);
      }
    },
  );
});
