import { describe, expect, test } from "bun:test";
import { drawScenario } from "../checker/draw-scenario";
import type { Scenario } from "../checker/scenario";
import { shrink } from "../checker/shrink";

const drawn = drawScenario("shrink");
const ATTEMPTS_MAX = 2000;

/** Fails where all of these actions are done. */
const needing =
  (...ids: readonly number[]) =>
  (scenario: Scenario): boolean =>
    ids.every((id) => scenario.actions.some((action) => action.id === id));

// Actions are sorted by time, not by id, so these are chosen by position.
const count = drawn.actions.length;
const needed = [3, Math.floor(count / 2), count - 2].map((at) => drawn.actions[at].id);
const failure = { scenario: drawn, atMs: drawn.durationMs };

describe("shrinking", () => {
  test("keeps only the relevant actions, in order", () => {
    const smallest = shrink(failure, needing(...needed), ATTEMPTS_MAX);
    expect(drawn.actions.length).toBeGreaterThan(100);
    expect(smallest.actions.map(({ id }) => id)).toEqual(needed);
  });

  test("simplifies timing, settings and operations that do not affect the failure", () => {
    const { actions, durationMs, setup } = shrink(failure, needing(...needed), ATTEMPTS_MAX);
    expect(durationMs).toBeLessThan(200);
    expect(setup.network).toMatchObject({ dropProbability: 0, repeatProbability: 0 });
    for (const { params } of actions) {
      if ("length" in params) expect(params).toMatchObject({ length: 1, onlyIf: "always" });
    }
  });

  test("keeps the parameter that causes the failure", () => {
    const write = drawn.actions.find(({ params }) => "length" in params && params.length !== 1);
    const isSame = ({ actions }: Scenario) =>
      actions.some(
        ({ id, params }) => id === write?.id && "length" in params && params.length !== 1,
      );
    const smallest = shrink(failure, isSame, ATTEMPTS_MAX);
    expect(smallest.actions.map(({ id }) => id)).toEqual([write?.id ?? -1]);
  });

  test("drops the actions after the failure", () => {
    const atMs = drawn.durationMs / 2;
    const tries: number[] = [];
    const fails = ({ actions }: Scenario) => tries.push(actions.length) === 1;
    const { actions } = shrink({ scenario: drawn, atMs }, fails, 1);
    expect(actions).toEqual(drawn.actions.filter((action) => action.atMs <= atMs));
  });

  test("respects the attempt limit and does not count an invalid scenario as a failure", () => {
    let attempts = 0;
    const fails = () => {
      attempts++;
      throw new Error("no such node");
    };
    expect(shrink(failure, fails, 10)).toEqual(drawn);
    expect(attempts).toBe(10);
  });
});
