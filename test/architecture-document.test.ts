/** Checks docs/internals/architecture.md against the source tree. */
import { expect, test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { mutants } from "./checker/mutants";

const root = `${import.meta.dir}/..`;
const document = readFileSync(`${root}/docs/internals/architecture.md`, "utf8");

test("every source path in docs/internals/architecture.md exists", () => {
  const paths = [...document.matchAll(/`(src\/[\w/.-]+)`/g)].map(([, path = ""]) => path);
  expect(paths.length).toBeGreaterThan(0);
  expect(paths.filter((path) => !existsSync(`${root}/${path}`))).toEqual([]);
});

test("every timing rule names its source file, and test files or mutants that exist", () => {
  const section = document.split("### Timing rules")[1].split("\n## ")[0];
  const rules = section.split("\n").filter((line) => /^\| [A-Z]/.test(line));
  expect(rules.length).toBeGreaterThan(20);
  const exists = (name) => existsSync(`${root}/${name}`) || mutants.some(({ id }) => id === name);
  for (const rule of rules) {
    const [, , , source, tests] = rule.split("|");
    expect(source, rule).toMatch(/`src\/[\w/.-]+\.ts`/);
    const names = [...tests.matchAll(/`([^`]+)`/g)].map(([, name]) => name);
    expect([rule, names.length > 0 && names.every(exists)]).toEqual([rule, true]);
  }
});
