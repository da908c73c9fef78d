/** Checks the pages of docs/internals against the source tree. */
import { expect, test } from "bun:test";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { mutants } from "./checker/mutants";

const root = `${import.meta.dir}/..`;
const read = (page: string) => readFileSync(`${root}/docs/internals/${page}`, "utf8");

const PAGES = ["architecture.md", "dependencies.md", "elections.md", "queues.md"];

test.each(PAGES)("every path in %s exists", (page) => {
  const paths = [...read(page).matchAll(/`((?:src|test)\/[\w/.-]+)`/g)].map(
    ([, path = ""]) => path,
  );
  expect(paths.length).toBeGreaterThan(0);
  expect(paths.filter((path) => !existsSync(`${root}/${path}`))).toEqual([]);
});

test("the architecture page has a row for every folder of src", () => {
  const page = read("architecture.md");
  const missing = readdirSync(`${root}/src`, { withFileTypes: true }).filter(
    (entry) => entry.isDirectory() && !page.includes(`| \`src/${entry.name}\` |`),
  );
  expect(missing.map(({ name }) => name)).toEqual([]);
});

test("every timing rule names its source file, and test files or mutants that exist", () => {
  const section = read("elections.md").split("## Timing rules")[1].split("\n## ")[0];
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
