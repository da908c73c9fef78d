import { expect, test } from "bun:test";
import { runInSlices } from "../../../src/actors/runtime/slices";
import { runToEnd } from "../../../src/base/sliced";

function setUp(count) {
  const seen = { steps: 0, results: [], isClosed: false };
  const turns = [];
  function* work() {
    try {
      for (; seen.steps < count; seen.steps++) yield 2;
      return "result";
    } finally {
      seen.isClosed = true;
    }
  }
  const clock = { defer: (callback) => turns.push(callback) };
  const start = () => runInSlices(clock, 10, work(), (result) => seen.results.push(result));
  return { seen, start, turns, work };
}

test("small work completes without another turn", () => {
  const { seen, start, turns } = setUp(4);
  start();
  expect([seen.results, turns]).toEqual([["result"], []]);
});

test("large work takes one turn per slice", () => {
  const { seen, start, turns } = setUp(23);
  start();
  for (const turn of turns) turn();
  expect([seen.results, turns.length]).toEqual([["result"], 4]);
});

test("cancelled work is closed and has no result", () => {
  const { seen, start, turns } = setUp(23);
  start()();
  for (const turn of turns) turn();
  expect(seen).toEqual({ steps: 4, results: [], isClosed: true });
});

test("runToEnd returns the result", () => {
  expect(runToEnd(setUp(23).work())).toBe("result");
});
