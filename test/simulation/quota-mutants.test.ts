/** Injects bugs into the memory quota, which the expected checks must catch. */
import { expect, test } from "bun:test";
import { hunt, isCaught } from "../checker/mutants/hunt";
import { quotaMutants } from "../checker/mutants/quota";
import { playScript } from "../checker/mutants/script";

for (const mutant of quotaMutants) {
  test(`${mutant.id} ${mutant.bug}`, () => {
    const caught = hunt(mutant, 1);
    expect(isCaught(mutant, caught)).toBe(true);
    expect([...caught.runs.values()]).not.toContain(0);
  });

  test(`the script of ${mutant.id} passes without its mutant`, () => {
    expect(() => playScript(mutant.script, "1", {})).not.toThrow();
  });
}
