/** Nodes whose `--peers` differs from their log: copies of a cluster, and outdated lists. */
import { expect, test } from "bun:test";
import { OUTDATED_LISTS, playDrill } from "../checker/copies";

const DRILLS = [0, 1, 2].flatMap((late) => [
  { late },
  { late, isEmpty: true },
  { late, reusesAddresses: true },
]);

test.each(DRILLS)("a copy never connects to its original: %j", (drill) => {
  expect(() => playDrill("1", drill)).not.toThrow();
});

test.each(Object.keys(OUTDATED_LISTS))(
  "members with outdated lists find each other: %s",
  (name) => {
    for (const seed of "12") expect(() => OUTDATED_LISTS[name](seed)).not.toThrow();
  },
);
