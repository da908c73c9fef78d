/** Tests of the runner behind `.ci/run` and `npm run test:release`, on small temporary projects. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import { existsSync, mkdirSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import { Journal } from "../../scripts/run-tests/journal";
import { RUN_ALONE, RUN_IN_FIRST_LANE } from "../../scripts/run-tests/lanes";
import { tryLock } from "../../scripts/run-tests/lock";
import {
  CI_SEED,
  ciSteps,
  guaranteeTests,
  releaseSteps,
  searchSteps,
} from "../../scripts/run-tests/plans";
import { summarize } from "../../scripts/run-tests/report";
import { type RunOptions, runSteps } from "../../scripts/run-tests/run-steps";
import { type Step, selectSteps } from "../../scripts/run-tests/step";
import { identifySettings, identifyTree } from "../../scripts/run-tests/working-tree";
import { projectRoot } from "../architecture/source";
import { hasPrograms, requires } from "../support/requirements";
import { runProgram } from "../support/run-program";
import { EVENT_MS_MAX } from "../support/timeouts";

let root: string;
beforeEach(() => {
  root = mkdtempSync(join(tmpdir(), "balsa-runner-"));
});
afterEach(() => rmSync(root, { recursive: true, force: true }));

function write(path: string, text: string): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text);
}
const read = (path: string) => readFileSync(join(root, path), "utf8");
const readOwn = (path: string) => readFileSync(join(projectRoot, path), "utf8");

async function git(...args: readonly string[]): Promise<void> {
  const author = ["-c", "user.name=test", "-c", "user.email=test@example.com"];
  const command = ["git", ...author, "-c", "commit.gpgSign=false", ...args];
  expect((await runProgram(command, { cwd: root })).exitCode).toBe(0);
}

function shell(name: string, script: string, changes: Partial<Step> = {}): Step {
  const command = ["bash", "-c", script];
  return { name, command, kind: "command", timeoutMs: EVENT_MS_MAX, ...changes };
}

function tests(source: string, kind: Step["kind"] = "tests"): Step {
  write("a.test.ts", `import { test } from "bun:test";\n${source}`);
  return { name: "a", command: [process.execPath, "test"], kind, timeoutMs: EVENT_MS_MAX };
}

async function run(steps: readonly Step[], options: Partial<RunOptions> = {}) {
  const results = await runSteps(steps, {
    root,
    journal: new Journal(join(root, "run"), 7),
    signal: new AbortController().signal,
    isSameTree: () => true,
    print: () => {},
    ...options,
  });
  return summarize(results, steps.length - results.length);
}

async function waitUntil(condition: () => boolean): Promise<void> {
  const deadlineMs = performance.now() + EVENT_MS_MAX;
  while (!condition()) {
    if (performance.now() > deadlineMs) throw new Error(`timed out: ${condition}`);
    await Bun.sleep(10);
  }
}

/** Interrupts the run once a step has created the file `ready`. */
async function runAndInterrupt(steps: readonly Step[]) {
  const interruption = new AbortController();
  const running = run(steps, { signal: interruption.signal });
  await waitUntil(() => existsSync(join(root, "ready")));
  interruption.abort();
  return running;
}

const PASS = 'test("passes", () => {});';
const FAIL = 'test("fails", () => { throw new Error("wrong"); });';
const SKIP = 'console.warn("skipped: no strace"); test.skip("is skipped", () => {});';

describe("the report", () => {
  test("counts tests and commands, and lists skipped tests with their reason", async () => {
    const unequipped = shell("b", "echo skipped: no kubelet; exit 2", { skipExitCode: 2 });
    const { isPassed, text } = await run([tests(PASS + SKIP), unequipped, shell("c", "true")]);
    expect(text).toContain("a (1): no strace\n  b (1): no kubelet\n");
    expect(text).toEndWith("\n2 passed, 0 failed");
    expect(isPassed).toBe(true);
  });

  const failures: readonly (readonly [reason: string, step: () => Step])[] = [
    ["a test failed", () => tests(PASS + FAIL)],
    ["it ran no test", () => tests("")],
    ["a required test was skipped", () => tests(PASS + SKIP, "requiredTests")],
    ["it exited without a summary", () => tests(`${PASS} test("exits", () => process.exit(0));`)],
    ["it exited with code 137", () => shell("a", "kill -9 $$")],
    ["it exited with code 2", () => shell("a", "exit 2", { skipExitCode: 2 })],
    ["it timed out", () => shell("a", "exec sleep 600", { timeoutMs: 50 })],
  ];
  for (const [reason, step] of failures) {
    test(`fails, after the remaining steps, if ${reason}`, async () => {
      const { isPassed, text } = await run([step(), shell("b", "touch ran")]);
      expect(text).toContain(`a: ${reason}`);
      expect(text).toMatch(/\n\d passed, 1 failed$/);
      expect([isPassed, existsSync(join(root, "ran"))]).toEqual([false, true]);
    });
  }

  test("does not let the caller's environment rewrite the golden traces", async () => {
    const { UPDATE_TRACES } = process.env;
    process.env.UPDATE_TRACES = "1";
    const running = run([shell("a", '[ -z "$UPDATE_TRACES" ]')]);
    if (UPDATE_TRACES === undefined) delete process.env.UPDATE_TRACES;
    else process.env.UPDATE_TRACES = UPDATE_TRACES;
    expect((await running).isPassed).toBe(true);
  });

  test("lists the ten slowest steps, including those of an earlier run", async () => {
    const journal = new Journal(join(root, "run"), 7);
    const steps = Array.from({ length: 11 }, (_, at) => shell(`step-${at + 1}`, "true"));
    await run(steps);
    for (const [at, step] of steps.entries()) {
      expect(journal.resultOf(step).seconds).toBeGreaterThanOrEqual(0);
      journal.record(step, { ...journal.resultOf(step), seconds: at + 1 });
    }
    const { text } = await run(steps);
    expect(text).toContain("add up to 66 s):\n     11 s  step-11\n     10 s  step-10\n");
    expect(text).toEndWith(" 2 s  step-2\n\n11 passed, 0 failed");
  });

  test("lists the coverage marks that no batch of seeds reached", async () => {
    const { isPassed, text } = await run([
      shell("a", "true"),
      shell("b", "echo 'coverage: a crash 0, a late, slow vote 0, a move 10'"),
      shell("c", "echo 'coverage: a crash 20, a late, slow vote 0, a move 0'"),
    ]);
    expect(text).toEndWith("no seed reached:\n  a late, slow vote\n\n3 passed, 0 failed");
    expect(isPassed).toBe(true);
  });

  test("fails if every test was skipped", async () => {
    expect((await run([tests(SKIP)])).text).toEndWith("no test ran\n\n0 passed, 1 failed");
  });
});

describe("lanes", () => {
  const inLanes = (name: string, script: string, lanes = [1, 2]) => shell(name, script, { lanes });
  const waitFor = (file: string) => `until [ -e ${file} ]; do sleep 0.01; done`;

  test("run two steps at a time, and the other steps alone", async () => {
    const log = (name: string) => `echo ${name} $TEST_LANE >> ran`;
    const { isPassed } = await run([
      shell("before", log("before")),
      inLanes("a", `${waitFor("c-ran")}; ${log("a")}`, [1]),
      inLanes("b", log("b"), [1]),
      inLanes("c", `${log("c")}; : > c-ran`),
      shell("after", log("after")),
    ]);
    expect([isPassed, read("ran")]).toEqual([true, "before\nc 2\na 1\nb 1\nafter\n"]);
  });

  test("both stop at an interruption, and both steps run again", async () => {
    const steps = [
      inLanes("a", "[ -e ready ] || { : > a-runs; exec sleep 600; }"),
      inLanes("b", `[ -e ready ] || { ${waitFor("a-runs")}; : > ready; exec sleep 600; }`),
    ];
    expect((await runAndInterrupt(steps)).text).toContain("steps that did not finish: 2");
    expect((await run(steps)).text).toEndWith("\n2 passed, 0 failed");
  });

  test("record no success that overlapped a change, even if it was undone", async () => {
    const steps = [inLanes("a", "true"), inLanes("b", waitFor("undone")), inLanes("c", ": > c")];
    const isSameTree = () => {
      const isUndone = existsSync(join(root, "undone"));
      write("undone", "");
      return isUndone;
    };
    expect((await run(steps, { isSameTree })).text).toContain("steps that did not finish: 3");
    expect(existsSync(join(root, "c"))).toBe(false);
  });

  test("get separate ports", async () => {
    const ports = join(projectRoot, "test/cluster/harness/ports.ts");
    const program = `import { freeDevPort, freePort } from "${ports}";
      const some = Array.from({ length: 50 }, () => [freePort(), freeDevPort() + 1_005]);
      await Bun.write(process.env.TEST_LANE, JSON.stringify(some.flat()));`;
    const command = [process.execPath, "-e", program];
    await run([1, 2].map((lane) => shell(`${lane}`, "", { command, lanes: [lane] })));
    expect(Math.max(...JSON.parse(read("1")))).toBeLessThan(Math.min(...JSON.parse(read("2"))));
  });
});

describe("resuming", () => {
  test("keeps results, logs and the seed, and runs only unfinished steps", async () => {
    const steps = [
      shell("passes", "echo passes >> ran"),
      shell("fails", "echo fails >> ran; echo the reason; [ -e ready ]"),
      shell("slow", "echo $TEST_SEED >> ran; [ -e ready ] || { : > ready; exec sleep 600; }"),
    ];
    expect((await runAndInterrupt(steps)).text).toContain("steps that did not finish: 1");
    const resumed = await run(steps, { journal: new Journal(join(root, "run"), 8) });
    expect(resumed.text).toEndWith("\n2 passed, 1 failed");
    expect(read("ran")).toBe("passes\nfails\n7\n7\n");
    expect(read("run/fails.log")).toBe("the reason\n");
  });

  test("does not retry a step in which a test failed before the interruption", async () => {
    const hangs = 'test("hangs", () => Bun.write("ready", "").then(() => Bun.sleep(6e5)), 6e5);';
    await runAndInterrupt([tests(FAIL + hangs)]);
    expect((await run([tests(PASS)])).text).toContain("a: a test failed before");
  });

  test("records no success if the working tree changed during the step", async () => {
    const steps = [shell("a", "echo a >> ran"), shell("b", "echo b >> ran")];
    expect((await run(steps, { isSameTree: () => false })).isPassed).toBe(false);
    expect((await run(steps)).isPassed).toBe(true);
    expect(read("ran")).toBe("a\na\nb\n");
  });

  test.each(["", "{}"])("names a damaged result (%j) before any step starts", async (text) => {
    write("run/b.json", text);
    const running = run([shell("a", ": > ran"), shell("b", "true")]);
    await expect(running).rejects.toThrow("b.json is damaged");
    expect(existsSync(join(root, "ran"))).toBe(false);
  });

  test("distinguishes the variables that affect tests", () => {
    expect(identifySettings({ HOME: "/", TEST_SEED: "3" })).toBe("");
    const settings = [{}, { BALSA_WRITE_SECONDS: "1" }, { BALSA_WRITE_SECONDS: "600" }];
    expect(new Set(settings.map(identifySettings)).size).toBe(settings.length);
  });

  test("refuses a second run until the first has been killed", async () => {
    const path = join(root, "run.lock");
    const first = Bun.spawn(["sleep", "600"]);
    write("run.lock", `${first.pid}`);
    const refusal = tryLock(path);
    first.kill("SIGKILL");
    await first.exited;
    expect(refusal).toContain(`in progress as process ${first.pid}`);
    expect([tryLock(path), read("run.lock")]).toEqual([null, `${process.pid}`]);
  });

  test("distinguishes commits, edits and untracked files", async () => {
    write("tracked", "1");
    await git("init");
    await git("add", ".");
    const changes = [
      () => git("commit", "-m", "first"),
      () => git("commit", "--allow-empty", "-m", "second"),
      () => write("tracked", "2"),
      () => write("untracked", "1"),
      () => write("untracked", "2"),
    ];
    const names = new Set<string>();
    for (const change of changes) {
      await change();
      names.add(identifyTree(root)).add(identifyTree(root));
    }
    expect(names.size).toBe(changes.length);
  });
});

describe("child processes", () => {
  /** An orphan stays a zombie until it is reaped, which some containers never do. */
  async function expectChildStopped(): Promise<void> {
    const pid = Number(read("child"));
    await waitUntil(() => {
      try {
        process.kill(pid, 0);
        return existsSync("/proc") && readFileSync(`/proc/${pid}/stat`, "utf8").includes(") Z ");
      } catch {
        return true;
      }
    });
  }

  test("are stopped by an interruption, even if they are suspended", async () => {
    const script = "sleep 600 & echo $! > child; kill -STOP $!; trap wait TERM; : > ready; wait";
    expect((await runAndInterrupt([shell("a", script)])).isPassed).toBe(false);
    await expectChildStopped();
  });

  test.if(hasPrograms({ ps: "procps" }))(
    "are stopped in a process group of their own",
    async () => {
      await runAndInterrupt([shell("a", "set -m; sleep 600 & echo $! > child; : > ready; wait")]);
      await expectChildStopped();
    },
  );

  test("do not outlive their step", async () => {
    expect((await run([shell("a", "sleep 600 & echo $! > child")])).isPassed).toBe(true);
    await expectChildStopped();
  });
});

describe("the plans", () => {
  test("CI requires a test for each guarantee", () => {
    const page = readOwn("docs/internals/testing.md");
    const guarantees = selectSteps(ciSteps(projectRoot), ["test/cluster"]);
    expect(guarantees.map(({ name }) => name)).toEqual([...new Set(guaranteeTests(page))]);
    expect(guarantees.filter(({ kind }) => kind !== "requiredTests")).toEqual([]);
    expect(guarantees.filter(({ name }) => !existsSync(join(projectRoot, name)))).toEqual([]);
  });

  const isCheckout = requires(existsSync(join(projectRoot, ".git")), "not a Git checkout");
  test.if(isCheckout)("only the search tests the native binary", () => {
    const ci = ciSteps(projectRoot);
    const others = [...ci, ...releaseSteps(projectRoot)];
    expect(selectSteps(others, ["native/", "mixed-kinds"])).toEqual([]);
    const [files, seeds] = selectSteps(searchSteps(projectRoot, 1), ["native/"]);
    for (const { name } of selectSteps(ci, ["test/cluster"])) expect(files.command).toContain(name);
    // Bun ignores a missing test file if it finds the others.
    const paths = files.command.slice(1);
    expect(paths.filter((path) => !existsSync(join(projectRoot, path)))).toEqual([]);
    expect(seeds.command.join(" ")).toEndWith("--seeds 200 --from 1001 --compare-native");
  });

  test.if(isCheckout)("the lists of lanes name only existing steps", () => {
    const steps = releaseSteps(projectRoot);
    const alone = selectSteps(steps, ["test/cluster/"]).filter(({ lanes }) => !lanes);
    expect(alone.map(({ name }) => name)).toEqual(RUN_ALONE);
    for (const prefix of RUN_IN_FIRST_LANE) {
      expect(selectSteps(steps, [prefix]).map(({ lanes }) => lanes)).toContainEqual([1]);
    }
  });

  test("a guarantee without a test is an error", () => {
    expect(guaranteeTests("| 1 | Uses `fdatasync`. | `one`, `two` |")).toEqual([
      "test/cluster/faults/one.test.ts",
    ]);
    expect(() => guaranteeTests("| 1 | `fdatasync` | the simulator |")).toThrow("names no test");
    expect(() => guaranteeTests("")).toThrow("no numbered guarantees");
  });

  test("the checks reject `.only`, which omits tests without counting them", async () => {
    const { overrides } = JSON.parse(readOwn("biome.json"));
    write("biome.json", JSON.stringify({ overrides }));
    write("a.test.ts", 'import { test } from "bun:test";\ntest.only("a", () => {});\n');
    const biome = join(projectRoot, "node_modules/.bin/biome");
    const { exitCode, stderr } = await runProgram([process.execPath, biome, "lint", "a.test.ts"], {
      cwd: root,
    });
    expect([exitCode, stderr]).toEqual([1, expect.stringContaining("noFocusedTests")]);
  });

  test("CI uses one fixed seed", () => {
    expect(readOwn(".ci/run")).toContain(`\nexport TEST_SEED=${CI_SEED}\n`);
  });

  test("the release check runs each test file that no other command runs", async () => {
    write("bunfig.toml", '[test]\nroot = "test"\npathIgnorePatterns = ["test/slow/**"]');
    const separate = ["src/a.spec.tsx", "test/slow/a.test.ts"];
    const others = ["test/cluster/a.test.ts", "test/slow/a.slow.test.ts", "test/slow/helper.ts"];
    for (const path of [...separate, ...others]) write(path, "");
    write("docs/internals/testing.md", "| 1 | Durability. | `one` |");
    await git("init");
    const steps = selectSteps(releaseSteps(root), [".ts"]);
    expect(steps.map(({ name }) => name)).toEqual(separate);
  });
});

test("the command line fails for an unknown option, or a filter that matches no step", async () => {
  const command = [process.execPath, "scripts/run-tests.ts", "ci", "--list"];
  const list = (filter: string) => runProgram([...command, filter], { cwd: projectRoot });
  expect(await list("check")).toMatchObject({ exitCode: 0, stdout: "check\n" });
  expect(await list("no-such-step")).toMatchObject({ exitCode: 2, stdout: "" });
  expect(await list("--help")).toMatchObject({ exitCode: 2, stdout: "" });
});
