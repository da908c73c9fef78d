/** The test kit and the drivers from the packed package, in an application on Node without Bun. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { cpSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { pack, run } from "./without-bun";

const app = mkdtempSync(join(tmpdir(), "balsa-kit-"));
afterAll(() => rmSync(app, { recursive: true }));

beforeAll(async () => {
  cpSync(join(import.meta.dir, "application"), app, { recursive: true });
  const example = join(projectRoot, "examples/reports");
  for (const file of ["app.ts", "schedules.ts"]) cpSync(join(example, file), join(app, file));
  const tests = readFileSync(join(example, "app.test.ts"), "utf8");
  writeFileSync(join(app, "app.check.ts"), tests.replace('"bun:test"', '"vitest"'));
  // Without scripts, npm neither unpacks Bun nor builds the SQLite that Keyv's test suite lists.
  await run(app, "npm", "install", "--ignore-scripts", "--no-audit", await pack(app));
});

test("the examples type-check strictly", async () => {
  const tsc = join(projectRoot, "node_modules/.bin/tsc");
  expect(await run(app, tsc, "-p", app)).toBe("");
  // The package's own declarations need no `skipLibCheck`.
  const entries = ["testing", "server"].map((name) => `node_modules/balsa/dist/${name}/index.d.ts`);
  const options = ["--ignoreConfig", "--noEmit", "--strict", "--module", "nodenext"];
  expect(await run(app, tsc, ...options, "--target", "es2022", ...entries)).toBe("");
});

test("the examples and Keyv's test suite pass under vitest", async () => {
  const report = await run(app, "node", "node_modules/vitest/vitest.mjs", "run", "--no-color");
  expect(report).toMatch(/Test Files +3 passed \(3\)/);
  console.log(/Tests .*/.exec(report)?.[0]);
});

test("the kit works under node:test, with require", async () => {
  const report = await run(app, "node", "--test-reporter=tap", "on-node-test.cjs");
  expect(report).toContain("# pass 3\n");
});

test.each(["node", "jsdom"])("the kit works under jest's fake timers, in %s", async (name) => {
  const config = {
    ...{ testRegex: "on-jest", testEnvironment: name, testTimeout: 120_000 },
    ...{ fakeTimers: { enableGlobally: true }, transform: {} },
  };
  const jest = ["node_modules/jest/bin/jest.js", "--json", "--config", JSON.stringify(config)];
  expect(JSON.parse(await run(app, "node", ...jest))).toMatchObject({ numPassedTests: 3 });
});

test("prints the start time and the time of a virtual hour", async () => {
  const report = await run(app, "node", "speed.mjs");
  expect(report).toMatch(/virtual hour: \d+ ms/);
  console.log(report);
});
