import { expect, test } from "bun:test";
import { formatCounterexample, type Model, search } from "./search";

/** A counter modulo 1,000 that is incremented, and doubled by a fault. */
const counter: Model<number> = {
  initial: 1,
  encode: (count) => [count % 10, Math.floor(count / 10)],
  decode: ([ones, tens]) => 10 * tens + ones,
  steps: (count) => [
    { label: "increment", to: (count + 1) % 1000 },
    { label: "double", to: (2 * count) % 1000, isFault: true },
  ],
  checkSafety: () => null,
  isSettled: (count) => count === 1,
  describeStuck: (count) => ({ property: "settles", detail: `${count}` }),
};

test("counts each state once, and finds settled states through cycles", () => {
  expect(search(counter)).toEqual({ states: 1000, counterexample: null });
});

test("prints a shortest path to a violation", () => {
  const checkSafety = (count: number) => (count === 10 ? { property: "safe", detail: "10" } : null);
  expect(formatCounterexample(search({ ...counter, checkSafety }))).toBe(
    "safe: 10\n1. increment\n2. double\n3. increment\n4. double",
  );
});

test("reports a cycle that only a fault can leave", () => {
  const steps = (count: number) => [
    { label: "spin", to: count === 2 ? 3 : 2 },
    { label: "reset", to: 1, isFault: true },
  ];
  expect(formatCounterexample(search({ ...counter, steps }))).toBe("settles: 2\n1. spin");
});
