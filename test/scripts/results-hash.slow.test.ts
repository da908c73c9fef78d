import { expect, spyOn, test } from "bun:test";
import { hashedAttempt } from "../../scripts/simulate/results-hash";
import { Hash128 } from "../../src/store/kv/hash-128";
import { drawScenario } from "../checker/draw-scenario";

test("the hash of a run shows an error that all nodes share, and that no invariant detects", () => {
  const run = () => hashedAttempt(drawScenario("403"), {});
  const correct = run();
  const { key } = Hash128.prototype;
  using _planted = spyOn(Hash128.prototype, "key").mockImplementation(function (name) {
    return key.call(this, name).numbers(1, 0);
  });
  const wrong = run();
  expect(wrong.violation).toBeNull();
  expect(wrong.resultsHash).not.toBe(correct.resultsHash);
});
