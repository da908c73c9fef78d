/** Checks that the registry of mutants is complete. The tests in `sweep` run the mutants. */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { raftMachine } from "../../src/machines/raft/raft.machine";
import { InvariantViolation } from "../../src/simulation";
import { ELECTION_SAFETY, NO_UNEXPECTED_STOP } from "../checker/check-names";
import { checkNames } from "../checker/checks";
import { invariants } from "../checker/invariants";
import { failureOf } from "../checker/mutants/hunt";
import { inapplicableMutants, mutants } from "../checker/mutants/index";
import { type Mutant, overridesOf, whilePatched } from "../checker/mutants/mutant";
import { omissions } from "../checker/mutants/omissions";

const FOLDER = join(import.meta.dir, "../checker/mutants");

const isMutant = (value: unknown): value is Mutant =>
  typeof value === "object" && value !== null && "bug" in value && "caughtBy" in value;

describe("the mutant registry", () => {
  test("lists every mutant that a file of its folder exports", async () => {
    const files = [...new Bun.Glob("**/*.ts").scanSync({ cwd: FOLDER, absolute: true })];
    const modules = await Promise.all(files.map((file) => import(file)));
    const exported = modules.flatMap((module) => Object.values(module).flat()).filter(isMutant);
    expect(exported).not.toBeEmpty();
    expect(exported.filter((mutant) => !mutants.includes(mutant)).map(({ id }) => id)).toEqual([]);
  });

  test("uses each ID once", () => {
    const ids = [...mutants.map(({ id }) => id), ...Object.keys(inapplicableMutants)];
    expect(ids.filter((id, index) => ids.indexOf(id) !== index)).toEqual([]);
  });

  test("expects only declared checks, and names the error of each stop", () => {
    for (const { caughtBy, id, stopsWith } of mutants) {
      expect(caughtBy, id).not.toBeEmpty();
      expect(stopsWith !== undefined, id).toBe(caughtBy.includes(NO_UNEXPECTED_STOP));
      for (const name of caughtBy) expect(checkNames, id).toContain(name);
    }
  });

  test("gives a reason for each bug that has no mutant", () => {
    for (const reason of Object.values(inapplicableMutants)) expect(reason).toMatch(/^.+ .+$/);
  });

  test("has mutants that each override at least one existing rule", () => {
    const { actions, guards } = raftMachine.implementations;
    const known = { actions: Object.keys(actions), guards: Object.keys(guards) };
    for (const mutant of mutants) {
      expect(known.actions).toEqual(expect.arrayContaining(Object.keys(mutant.actions ?? {})));
      expect(known.guards).toEqual(expect.arrayContaining(Object.keys(mutant.guards ?? {})));
      expect(overridesOf(mutant)).not.toBeEmpty();
    }
  });

  test("has patches that each replace an existing member", () => {
    for (const mutant of mutants) {
      expect(() => whilePatched(mutant, new Map(), () => {}), mutant.id).not.toThrow();
    }
  });

  test("omits every rule of the chart, or gives a reason why no check can detect that", () => {
    const { actions } = raftMachine.implementations;
    expect(Object.keys(omissions).sort()).toEqual(Object.keys(actions).sort());
  });
});

describe("the names of checks", () => {
  test("are unique, and cover every invariant", () => {
    const used = invariants.map(({ name }) => name);
    expect([...new Set(checkNames)]).toEqual(checkNames);
    expect([...new Set(used)]).toEqual(used);
    expect(checkNames).toEqual(expect.arrayContaining(used));
  });

  test("must equal what a mutant expects", () => {
    const failureAfter = (name: string) =>
      failureOf(
        { ...mutants[0], caughtBy: [ELECTION_SAFETY] },
        { violation: new InvariantViolation(name, "detail"), seeds: 1, runs: new Map() },
      );
    expect(failureAfter(ELECTION_SAFETY)).toBeNull();
    for (const name of [`${ELECTION_SAFETY} of learners`, "election", NO_UNEXPECTED_STOP]) {
      expect(failureAfter(name)).toBe(`expected election safety, but got ${name}: detail`);
    }
  });
});

test("a stop catches a mutant only with the expected error", () => {
  const failureAfter = (error: string) =>
    failureOf(
      { ...mutants[0], caughtBy: [NO_UNEXPECTED_STOP], stopsWith: "checksum mismatch" },
      { violation: new InvariantViolation(NO_UNEXPECTED_STOP, error), seeds: 1, runs: new Map() },
    );
  expect(failureAfter("FatalError: checksum mismatch")).toBeNull();
  expect(failureAfter("TypeError: not a function")).toStartWith("expected a stop with");
});
