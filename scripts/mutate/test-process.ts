/**
 * Runs `bun test` with some mutants enabled, and stops a test that loops, hangs or exhausts the
 * memory. The limits do not count time spent waiting for a core, so load cannot exceed them.
 */
import { spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { createInterface } from "node:readline";
import { EFFECT_MARK } from "./switch";

/** Time that the main thread of a process spent running and sleeping. */
export interface Usage {
  readonly cpuMs: number;
  readonly idleMs: number;
}

/** What to run. The process stops at the first failure. */
export interface TestRequest {
  readonly files: readonly string[];
  readonly mutantIds: readonly string[];
  /** Names of tests to leave out. */
  readonly skipped: readonly string[];
  /** Stops after this many tests have passed. */
  readonly testsMax?: number;
  /** Applies to each test. */
  readonly limits: Usage;
}

/** What a process did. */
export interface TestResult {
  /** The files that were started. A failure belongs to the last one. */
  readonly files: string[];
  /** The tests that passed, and the mutants that took effect in each. */
  readonly passed: { readonly file: string; readonly name: string; readonly effects: string[] }[];
  /** All mutants that took effect, in the order of their first effect. */
  readonly effects: Set<string>;
  /** The highest usage of any test. */
  usage: Usage;
  /** `timeout` is Bun's limit on wall time, which says nothing about a mutant. */
  failure?: "failure" | "crash" | "endless loop" | "hang" | "out of memory" | "timeout";
  failedTest?: string;
}

/** Runs tests. */
export type TestRunner = (request: TestRequest) => Promise<TestResult>;

const RESIDENT_BYTES_MAX = 3 * 2 ** 30;
const POLL_INTERVAL_MS = 100;

/** Reads the usage of a process from Linux's `/proc`. Returns null if it has exited. */
function measure(pid: number | undefined) {
  try {
    const [cpuNs, queuedNs] = readFileSync(`/proc/${pid}/schedstat`, "utf8").split(" ");
    const status = readFileSync(`/proc/${pid}/status`, "utf8");
    const cpuMs = Number(cpuNs) / 1e6;
    return {
      cpuMs,
      idleMs: performance.now() - cpuMs - Number(queuedNs) / 1e6,
      // The kernel adds a wait for a core to `queuedNs` only when the wait is over.
      isSleeping: /^State:\s+S/m.test(status),
      residentBytes: Number(/^VmRSS:\s+(\d+)/m.exec(status)?.[1] ?? 0) * 1024,
    };
  } catch {
    return null;
  }
}

function argumentsOf({ files, skipped }: TestRequest): string[] {
  // Bun prints " > " between the parts of a name, but matches them joined by spaces.
  const names = skipped.map((name) => name.split(" > ").map(RegExp.escape).join("(?: >)? "));
  return [
    ...["test", "--bail", "--no-orphans", "--pass-with-no-tests"],
    ...["--path-ignore-patterns", "none", "--preload", "./scripts/mutate/preload.ts"],
    ...(names.length > 0 ? ["--test-name-pattern", `^(?! ?(?:${names.join("|")})$)`] : []),
    ...files.map((file) => `./${file}`),
  ];
}

/** Runs tests in the instrumented tree at `root`. */
export async function runTests(root: string, request: TestRequest): Promise<TestResult> {
  const env = { TMPDIR: join(root, "tmp"), NO_COLOR: "1", AGENT: "0", GITHUB_ACTIONS: "" };
  const child = spawn(process.execPath, argumentsOf(request), {
    cwd: root,
    env: {
      ...process.env,
      ...env,
      // It overrides `NO_COLOR`, and Bun then prints results in another format.
      FORCE_COLOR: undefined,
      BALSA_MUTANTS: request.mutantIds.join(","),
    },
    stdio: ["ignore", "ignore", "pipe"],
  });
  const usage = { cpuMs: 0, idleMs: 0 };
  const result: TestResult = { files: [], passed: [], effects: new Set(), usage };
  let testStart: Usage = { cpuMs: 0, idleMs: performance.now() };
  let effects: string[] = [];
  let isStopped = false;
  const stop = (failure?: TestResult["failure"]): void => {
    if (!isStopped && failure !== undefined) result.failure = failure;
    isStopped = true;
    child.kill("SIGKILL");
  };
  const poll = (): void => {
    const now = measure(child.pid);
    if (now === null) return;
    usage.cpuMs = Math.max(usage.cpuMs, now.cpuMs - testStart.cpuMs);
    if (now.isSleeping) usage.idleMs = Math.max(usage.idleMs, now.idleMs - testStart.idleMs);
    if (now.residentBytes > RESIDENT_BYTES_MAX) stop("out of memory");
    if (usage.cpuMs > request.limits.cpuMs) stop("endless loop");
    if (usage.idleMs > request.limits.idleMs) stop("hang");
  };
  createInterface({ input: child.stderr }).on("line", (line) => {
    if (isStopped) return;
    const [, status, name = ""] = /^\((pass|fail)\) (.*?)(?: \[[\d.]+m?s\])?$/.exec(line) ?? [];
    if (line.startsWith(EFFECT_MARK)) {
      effects.push(line.slice(EFFECT_MARK.length));
      result.effects.add(line.slice(EFFECT_MARK.length));
    } else if (line.endsWith(":") && request.files.includes(line.slice(0, -1))) {
      result.files.push(line.slice(0, -1));
    } else if (/this test timed out after|hook timed out/.test(line)) {
      stop("timeout");
    } else if (status === "fail") {
      result.failure ??= "failure";
      result.failedTest ??= name;
    } else if (status === "pass" && result.failure === undefined) {
      result.passed.push({ file: result.files.at(-1) ?? "", name, effects });
      effects = [];
      const now = measure(child.pid) ?? testStart;
      usage.cpuMs = Math.max(usage.cpuMs, now.cpuMs - testStart.cpuMs);
      testStart = now;
      if (result.passed.length === request.testsMax) stop();
    } else if (line.startsWith("# Unhandled error")) {
      stop("crash");
    }
  });
  const timer = setInterval(poll, POLL_INTERVAL_MS);
  const exitCode = await new Promise((resolve) => child.on("close", resolve));
  clearInterval(timer);
  if (!isStopped && exitCode !== 0) result.failure ??= "crash";
  return result;
}
