/** Checks that the registry of mutants is complete. The tests in `sweep` run the mutants. */
import { describe, expect, test } from "bun:test";
import { join } from "node:path";
import { raftMachine } from "../../src/machines/raft/raft.machine";
import { inapplicableMutants, mutants, waiting } from "../checker/mutants/index";
import { type Mutant, overridesOf, whilePatched } from "../checker/mutants/mutant";
import { omissions } from "../checker/mutants/omissions";

const FOLDER = join(import.meta.dir, "../checker/mutants");
const withoutMutant = { ...waiting, ...inapplicableMutants };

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
    const ids = [...mutants.map(({ id }) => id), ...Object.keys(withoutMutant)];
    expect(ids.filter((id, index) => ids.indexOf(id) !== index)).toEqual([]);
  });

  test("gives a reason for each bug that has no mutant", () => {
    for (const reason of Object.values(withoutMutant)) expect(reason).toMatch(/^.+ .+$/);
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
