/** Tests of the runner behind `.ci/run` and `npm run test:release`, on small temporary projects. */
import { afterEach, beforeEach, describe, expect, test } from "bun:test";
import {
  cpSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { dirname, join } from "node:path";
import {
  DURATIONS_FILE,
  longestFirst,
  readDurations,
  recordDurations,
} from "../../scripts/run-tests/durations";
import { Journal } from "../../scripts/run-tests/journal";
import { RUN_IN_FIRST_LANE } from "../../scripts/run-tests/lanes";
import { tryLock } from "../../scripts/run-tests/lock";
import { canIsolateNetwork } from "../../scripts/run-tests/network";
import {
  CI_SEED,
  ciSteps,
  guaranteeTests,
  releaseSteps,
  searchSteps,
  TIMING_ONLY,
} from "../../scripts/run-tests/plans";
import { summarize } from "../../scripts/run-tests/report";
import { type RunOptions, runSteps } from "../../scripts/run-tests/run-steps";
import { type Step, selectSteps, withPreparations } from "../../scripts/run-tests/step";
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

async function commitAll(): Promise<void> {
  await git("init");
  await git("add", ".");
  await git("commit", "-m", "first");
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
  const inLanes = (name: string, script: string, lanes = [1, 2, 3]) =>
    shell(name, script, { lanes });
  const waitFor = (file: string) => `until [ -e ${file} ]; do sleep 0.01; done`;

  test("run three steps at a time, and the other steps alone", async () => {
    const log = (name: string) => `echo ${name} >> ran`;
    const { isPassed } = await run([
      shell("before", log("before")),
      inLanes("a", `${waitFor("c-ran")}; ${log("a")}`, [1]),
      inLanes("b", log("b"), [1]),
      inLanes("c", `${waitFor("d-ran")}; ${log("c")}; : > c-ran`),
      inLanes("d", `${log("d")}; : > d-ran`),
      shell("after", log("after")),
    ]);
    expect([isPassed, read("ran")]).toEqual([true, "before\nd\nc\na\nb\nafter\n"]);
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
    const steps = [
      inLanes("a", "true"),
      inLanes("b", waitFor("undone")),
      inLanes("c", ": > c", [1]),
    ];
    const isSameTree = () => {
      const isUndone = existsSync(join(root, "undone"));
      write("undone", "");
      return isUndone;
    };
    expect((await run(steps, { isSameTree })).text).toContain("steps that did not finish: 3");
    expect(existsSync(join(root, "c"))).toBe(false);
  });

  const canIsolate = requires(canIsolateNetwork(), "no network namespaces");
  test.if(canIsolate)("cannot reach each other's ports, and can use the same one", async () => {
    using host = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => new Response("host") });
    // Each step serves the host's port and one of its own, and probes while the other one serves.
    write(
      "step.ts",
      `const [name, other] = process.argv.slice(2);
      const serve = (port) =>
        Bun.serve({ hostname: "127.0.0.1", port, fetch: () => new Response(name) });
      const get = (port) =>
        fetch("http://127.0.0.1:" + port).then((response) => response.text(), () => "refused");
      const meet = async (stage) => {
        await Bun.write(name + stage, "");
        while (!(await Bun.file(other + stage).exists())) await Bun.sleep(5);
      };
      const ports = { a: 20_001, b: 20_002 };
      for (const port of [${host.port}, ports[name]]) serve(port);
      await meet(".serves");
      await Bun.write(name, (await Promise.all([${host.port}, ports.a, ports.b].map(get))).join());
      await meet(".probed");
      process.exit();`,
    );
    const steps = ["a b", "b a"].map((names) => ({
      ...inLanes(names, `no_proxy='*' exec '${process.execPath}' step.ts ${names}`),
      hasOwnNetwork: true,
    }));
    expect((await run(steps)).isPassed).toBe(true);
    expect([read("a"), read("b")]).toEqual(["a,a,refused", "b,refused,b"]);
  });
});

describe("durations", () => {
  test("start the steps of a single lane first, then unknown steps, then the longest", () => {
    const steps = ["short", "long", "new"].map((name) => shell(name, "", { lanes: [1, 2, 3] }));
    const seconds = { short: 2, long: 30, bound: 1 };
    const ordered = longestFirst([...steps, shell("bound", "", { lanes: [1] })], seconds);
    expect(ordered.map(({ name }) => name)).toEqual(["bound", "new", "long", "short"]);
  });

  test("are recorded for passed steps, without starting a new run", async () => {
    const search = { other: 4 };
    write(DURATIONS_FILE, JSON.stringify({ release: { passes: 1, fails: 2, gone: 3 }, search }));
    write(".gitignore", "run");
    await commitAll();
    const tree = identifyTree(root);
    const journal = new Journal(join(root, "run"), 7);
    const steps = [shell("passes", "true"), shell("fails", "false"), shell("waits", "true")];
    await run(steps.slice(0, 2));
    journal.record(steps[0], { ...journal.resultOf(steps[0]), seconds: 9 });
    expect(recordDurations(root, "release", steps, journal)).toBe(1);
    expect(readDurations(root)).toEqual({ release: { passes: 9, fails: 2 }, search });
    expect(identifyTree(root)).toBe(tree);
  });
});

describe("a pass of CI", () => {
  const GUARANTEE = "test/cluster/faults/one.test.ts";
  const runner = (...args: readonly string[]) =>
    runProgram([process.execPath, "scripts/run-tests.ts", ...args], { cwd: root });

  /** Runs the guarantee's test in CI and in the release check. Returns how often it ran. */
  async function countRuns(duringQuickTests: () => unknown): Promise<number> {
    for (const path of ["scripts/run-tests.ts", "scripts/run-tests", DURATIONS_FILE]) {
      cpSync(join(projectRoot, path), join(root, path), { recursive: true });
    }
    write(".gitignore", ".test-runs\nran");
    write("bunfig.toml", '[test]\nroot = "test"\npathIgnorePatterns = ["test/cluster/**"]');
    write("docs/internals/testing.md", "| 1 | Durability. | `one` |");
    write("test/cluster/harness/install-previous-release.ts", "");
    write(GUARANTEE, `require("node:fs").appendFileSync("ran", "x"); ${PASS}`);
    await commitAll();
    const commit = (await runProgram(["git", "rev-parse", "HEAD"], { cwd: root })).stdout.trim();
    await duringQuickTests();
    for (const args of [["ci", "--quick-commit", commit], ["release"]]) {
      const { stdout } = await runner(...args, GUARANTEE);
      expect(stdout).toMatch(/\n\d passed, 0 failed\n$/);
    }
    return read("ran").length;
  }

  test("counts for the release check of the same commit", async () => {
    expect(await countRuns(() => {})).toBe(1);
  });

  test("does not count if the working tree has changed", async () => {
    expect(await countRuns(() => write("untracked", ""))).toBe(2);
  });

  test("does not replace a failure", async () => {
    const step = shell("a", "false");
    await run([step]);
    const journal = new Journal(join(root, "run"), 7);
    journal.adopt(step, { ...journal.resultOf(step), failed: 0, failure: null });
    expect(journal.resultOf(step).failed).toBe(1);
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
    const guarantees = selectSteps(ciSteps(projectRoot, true), ["test/cluster"]);
    expect(new Set(guarantees.map(({ name }) => name))).toEqual(new Set(guaranteeTests(page)));
    expect(guarantees.filter(({ kind }) => kind !== "requiredTests")).toEqual([]);
    expect(guarantees.filter(({ name }) => !existsSync(join(projectRoot, name)))).toEqual([]);
  });

  const isCheckout = requires(existsSync(join(projectRoot, ".git")), "not a Git checkout");
  test.if(isCheckout)("only the search tests the native binary", () => {
    const ci = ciSteps(projectRoot, true);
    const others = [...ci, ...releaseSteps(projectRoot, true)];
    expect(selectSteps(others, ["native/", "mixed-kinds"])).toEqual([]);
    const [files, seeds] = selectSteps(searchSteps(projectRoot, 1), ["native/"]);
    for (const { name } of selectSteps(ci, ["test/cluster"])) expect(files.command).toContain(name);
    // Bun ignores a missing test file if it finds the others.
    const paths = files.command.slice(1);
    expect(paths.filter((path) => !existsSync(join(projectRoot, path)))).toEqual([]);
    expect(seeds.command.join(" ")).toEndWith("--seeds 200 --from 1001 --compare-native");
  });

  test.if(isCheckout)("only the first lane uses the machine's network", () => {
    const steps = releaseSteps(projectRoot, true);
    const shared = steps.filter(({ hasOwnNetwork, lanes }) => lanes && !hasOwnNetwork);
    expect(shared).toEqual(selectSteps(steps, RUN_IN_FIRST_LANE));
    for (const prefix of RUN_IN_FIRST_LANE) {
      const lanes = selectSteps(steps, [prefix]).map(({ lanes }) => `${lanes}`);
      expect(new Set(lanes)).toEqual(new Set(["1"]));
    }
    const selected = withPreparations(steps, selectSteps(steps, ["leader-kill"]));
    expect(selected.map(({ name }) => name)).toEqual(["previous-packages", expect.any(String)]);
  });

  test("steps run alone on a machine without network namespaces", () => {
    const steps = ciSteps(projectRoot, false);
    expect(steps.filter(({ hasOwnNetwork, lanes }) => lanes || hasOwnNetwork)).toEqual([]);
  });

  test.if(isCheckout)("only the search checks speed, and it runs each file alone", () => {
    const release = releaseSteps(projectRoot, true);
    const search = selectSteps(searchSteps(projectRoot, 1), ["timing/"]);
    expect(selectSteps(release, TIMING_ONLY)).toEqual([]);
    expect(selectSteps(release, ["failover-time"])).toHaveLength(1);
    for (const name of [...TIMING_ONLY, "failover-time"]) {
      const [{ command, lanes }] = selectSteps(search, [name]);
      expect([command[1], lanes]).toEqual(["TEST_TIMING=1", undefined]);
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
    write(DURATIONS_FILE, '{ "release": {} }');
    await git("init");
    const steps = selectSteps(releaseSteps(root, true), [".ts"]);
    expect(steps.map(({ name }) => name)).toEqual(separate);
  });
});

test("the command line has a help, and rejects unknown options and filters", async () => {
  const command = [process.execPath, "scripts/run-tests.ts", "ci", "--list"];
  const list = (filter: string) => runProgram([...command, filter], { cwd: projectRoot });
  expect(await list("check")).toMatchObject({ exitCode: 0, stdout: "check\n" });
  expect(await list("no-such-step")).toMatchObject({ exitCode: 2, stdout: "" });
  const stderr = expect.stringMatching(/^Unknown option.*\nusage: /);
  expect(await list("--wrong")).toMatchObject({ exitCode: 2, stdout: "", stderr });
  const stdout = expect.stringMatching(/^usage: /);
  expect(await list("--help")).toMatchObject({ exitCode: 0, stdout, stderr: "" });
});
