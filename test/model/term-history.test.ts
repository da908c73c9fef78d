import { expect, test } from "bun:test";
import { extendHistory, PAST_TERMS_MAX, pastTermAt } from "../../src/model/term-history";

const historyOf = (...entries) =>
  entries.reduce((terms, [term, index, id]) => extendHistory(terms, { term, index, id }), []);

test("a history begins with the first ID, and lists every term from there on", () => {
  const terms = historyOf([1, 1, null], [1, 5, 11], [2, 8, null], [3, 9, null], [3, 12, 33]);
  expect(terms).toEqual([
    { term: 1, index: 5, id: 11 },
    { term: 2, index: 8, id: null },
    { term: 3, index: 9, id: 33 },
  ]);
  expect([4, 7, 8, 99].map((index) => pastTermAt(terms, index)?.term)).toEqual([
    undefined,
    1,
    2,
    3,
  ]);
});

test("a history keeps only the last terms", () => {
  const terms = historyOf(...Array.from({ length: PAST_TERMS_MAX + 1 }, (_, at) => [at, at, 1]));
  expect([terms.length, terms[0].term]).toEqual([PAST_TERMS_MAX, 1]);
});
