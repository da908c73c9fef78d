/** Tests the parts of `npm run mutate` on small samples. */
import { afterAll, describe, expect, test } from "bun:test";
import { cpSync, existsSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { instrument } from "../../scripts/mutate/instrument";
import { type Progress, Search } from "../../scripts/mutate/search";
import { draw, mutantsOf } from "../../scripts/mutate/sites";
import { testFilesOf } from "../../scripts/mutate/test-files";
import { runTests, type TestResult, type TestRunner } from "../../scripts/mutate/test-process";
import { parseSource, projectRoot } from "../architecture/source";
import { requires } from "../support/requirements";

const SAMPLE = `export function sumBelow(limit: number): number {
  if (limit === 0) return -1;
  let sum = 0;
  for (let next = 0; (next + 1) /* < */ <= limit; next++) sum += next;
  return sum;
}`;
const mutantsIn = (text: string) => mutantsOf([parseSource("src/sample.ts", text)]);
const mutants = mutantsIn(SAMPLE);
const ids = mutants.map(({ id }) => id);

describe("mutants", () => {
  test("are flipped comparisons, bounds off by one and dropped statements", () => {
    expect(mutants.map(({ line, kind, change }) => `${line} ${kind}: ${change}`)).toEqual([
      "2 drop: drop return -1;",
      "2 flip: limit === 0: === becomes !==",
      "4 flip: (next + 1) /* < */ <= limit: <= becomes >",
      "4 bound: (next + 1) /* < */ <= limit: <= becomes <",
      "4 bound: next + 1: without + 1",
      "4 drop: drop sum += next;",
    ]);
  });

  test("keep their IDs when other lines change, and equal lines have different IDs", () => {
    const edited = mutantsIn(`f();\nf();\n${SAMPLE}`).map(({ id }) => id);
    expect(edited.slice(2)).toEqual(ids);
    expect(new Set(edited).size).toBe(ids.length + 2);
  });

  test("are drawn uniformly, and the seed decides which", () => {
    const drawn = Array.from({ length: 600 }, (_, seed) => draw(mutants, `${seed}`, 2));
    expect(draw(mutants, "7", 2)).toEqual(drawn[7] ?? []);
    for (const mutant of mutants) {
      expect(drawn.filter((pair) => pair.includes(mutant)).length).toBeWithin(160, 240);
    }
  });
});

test("a test file is selected if it loads a mutated file, even indirectly", () => {
  const sources = Object.entries({
    "src/a/index.ts": `export * from "./b";`,
    "src/a/b.ts": "",
    "test/slow.test.ts": `import "../src/a/b";`,
    "test/quick.test.ts": `import "../src/a";`,
    "test/types.test.ts": `import type { B } from "../src/a/b";`,
    "test/cluster/real.test.ts": `import "../../src/a/b";`,
  }).map(([path, text]) => parseSource(path, text));
  const files = testFilesOf(sources, ["src/a/b.ts"], { "test/slow.test.ts": 9000 });
  expect(files.map(({ path }) => path)).toEqual(["test/quick.test.ts", "test/slow.test.ts"]);
});

describe("the search", () => {
  type Tests = Record<string, (enabled: readonly string[]) => TestResult["failure"]>;

  /** Searches with one simulated test file, and returns the test that caught each mutant. */
  async function catches(tests: Tests, lines: string[] = []): Promise<(string | undefined)[]> {
    const run: TestRunner = async ({ mutantIds, skipped, testsMax }) => {
      const usage = { cpuMs: 0, idleMs: 0 };
      const result: TestResult = { files: ["a"], passed: [], effects: new Set(mutantIds), usage };
      const selected = Object.entries(tests).filter(([name]) => !skipped.includes(name));
      for (const [name, body] of selected.slice(0, testsMax)) {
        const failure = body(mutantIds);
        if (failure !== undefined) return { ...result, failure, failedTest: name };
        result.passed.push({ file: "a", name, effects: [...mutantIds] });
      }
      return result;
    };
    const pending = [{ path: "a", durationMs: 1, loads: ["src/sample.ts"] }];
    const progress: Progress = { mutants, pending, finished: {}, caughtBy: {}, unnoticed: {} };
    await new Search(progress, { run, print: (line) => lines.push(line), save: () => {} }).run(2);
    return ids.map((id) => progress.caughtBy[id]?.split(" ")[2]);
  }
  const failsWith =
    (...indexes: number[]) =>
    (enabled: readonly string[]) =>
      indexes.some((index) => enabled.includes(ids[index] ?? "")) ? "failure" : undefined;

  test("finds every mutant that a test catches, and no other", async () => {
    const caught = await catches({
      one: failsWith(1, 3),
      two: failsWith(),
      three: failsWith(3, 4),
    });
    expect(caught).toEqual([undefined, "one", undefined, "one", "three", undefined]);
  });

  test("finds a mutant that another one in the same file has hidden", async () => {
    const caught = await catches({
      one: (enabled) => (failsWith(2)(enabled) ? undefined : failsWith(1)(enabled)),
      two: failsWith(2),
    });
    expect(caught).toEqual([undefined, "one", "two", undefined, undefined, undefined]);
  });

  test("reports a test that fails without mutants", async () => {
    const lines: string[] = [];
    await catches({ broken: () => "failure" }, lines);
    expect(lines).toEqual(["ignored  a > broken: it fails without mutants"]);
  });

  test("ignores broken tests, flaky tests, timeouts and combinations of mutants", async () => {
    let runCount = 0;
    const caught = await catches({
      broken: () => "failure",
      flaky: () => (++runCount % 2 === 1 ? "failure" : undefined),
      slow: (enabled) => (enabled.length > 0 ? "timeout" : undefined),
      combination: (enabled) => (enabled.length > 1 ? "failure" : undefined),
      sound: failsWith(0),
    });
    expect(caught).toEqual(["sound", undefined, undefined, undefined, undefined, undefined]);
  });
});

const hasCpuTimes = requires(existsSync("/proc/self/schedstat"), "/proc/self/schedstat missing");
describe.if(hasCpuTimes)("a test process", () => {
  const root = mkdtempSync(join(tmpdir(), "balsa-mutate-test-"));
  afterAll(() => rmSync(root, { recursive: true }));
  mkdirSync(join(root, "tmp"));
  cpSync(join(projectRoot, "scripts/mutate"), join(root, "scripts/mutate"), { recursive: true });
  writeFileSync(join(root, "sample.ts"), instrument(SAMPLE, mutants, "./scripts/mutate/switch"));
  writeFileSync(
    join(root, "a.test.ts"),
    `import { describe, expect, test } from "bun:test";
    import { sumBelow } from "./sample";
    describe("a (group)", () => {
      test("sums 0 > 1", () => expect(sumBelow(4)).toBe(6));
      test("loops", () => { while (sumBelow(4) === 3); });
      test("hangs", () => new Promise((resolve) => sumBelow(0) < 0 && resolve()), 300_000);
    });`,
  );
  const SUMS = "a (group) > sums 0 > 1";
  const run = (index: number | null, skipped: string[], limits = {}) =>
    runTests(root, {
      files: ["a.test.ts"],
      mutantIds: index === null ? [] : ids.slice(index, index + 1),
      skipped,
      limits: { cpuMs: 60_000, idleMs: 60_000, ...limits },
    });

  test("passes without mutants", async () => {
    const { failure, passed } = await run(null, []);
    expect([failure, passed.length, passed[0]?.name]).toEqual([undefined, 3, SUMS]);
  });

  test("reads the results if the caller forces colors", async () => {
    const { FORCE_COLOR } = process.env;
    process.env.FORCE_COLOR = "1";
    const running = run(null, []);
    if (FORCE_COLOR === undefined) delete process.env.FORCE_COLOR;
    else process.env.FORCE_COLOR = FORCE_COLOR;
    expect((await running).passed).toHaveLength(3);
  });

  test("reports the failed test and the mutant that took effect", async () => {
    for (const index of [1, 2, 3, 4, 5]) {
      const effects = new Set(ids.slice(index, index + 1));
      expect(await run(index, [])).toMatchObject({ failure: "failure", failedTest: SUMS, effects });
    }
  });

  test("is stopped in an endless loop and in a hang", async () => {
    expect((await run(3, [SUMS], { cpuMs: 300 })).failure).toBe("endless loop");
    expect((await run(0, [SUMS], { idleMs: 300 })).failure).toBe("hang");
  });
});
