/**
 * Finds the mutants that the tests catch, in about one pass over the tests.
 *
 * The test files run quickest first, with all remaining mutants enabled at once. When a test fails,
 * a bisection with that test finds the cause among the mutants that took effect. A mutant is caught
 * if the test passes without mutants and fails twice with that mutant alone. It is then disabled,
 * and the pass continues with the same test. One mutant can hide another, which lowers the rate.
 */
import type { Mutant } from "./sites";
import type { TestFile } from "./test-files";
import type { TestRequest, TestResult, TestRunner, Usage } from "./test-process";

/** The state of a search, from which it can resume. */
export interface Progress {
  readonly mutants: readonly Mutant[];
  /** The test files that have not finished, quickest first. */
  pending: readonly TestFile[];
  /** Finished tests of pending files, by file. */
  readonly finished: Record<string, string[]>;
  /** The test that caught a mutant, by the mutant's ID. */
  readonly caughtBy: Record<string, string>;
  /** The number of passing tests in which a mutant took effect, by the mutant's ID. */
  readonly unnoticed: Record<string, number>;
}

/** What a search needs from outside. */
export interface SearchOptions {
  readonly run: TestRunner;
  readonly print: (line: string) => void;
  /** Called whenever the progress has changed. */
  readonly save: () => void;
}

interface Explanation {
  readonly isExplained: boolean;
  /** Whether the test also fails without mutants. */
  readonly isBroken: boolean;
  readonly name: string | undefined;
}

/** Quick files share a process up to this total duration, because loading the code takes longer. */
const GROUP_DURATION_MS = 4000;
/** Limits of a test without mutants. */
const BASELINE_LIMITS: Usage = { cpuMs: 300_000, idleMs: 120_000 };
/** A mutant loops or hangs if the test takes this much longer with it than without. */
const SLOWDOWN = { factor: 5, extraMs: 1500 };
/** The usual time that a process needs to load the code. */
const LOAD_DURATION_MS = 500;
/** Caps the expected duration of one test in a slow file. */
const TEST_DURATION_MS_MAX = 10_000;

const limitFor = (ms: number): number => ms * SLOWDOWN.factor + SLOWDOWN.extraMs;

/** Formats a mutant as one line. */
export const describeMutant = ({ id, path, line, change }: Mutant): string =>
  `${id} ${path}:${line} ${change}`;

/** One pass over the pending test files. */
export class Search {
  readonly #progress: Progress;
  readonly #options: SearchOptions;
  readonly #running = new Set<TestFile>();

  constructor(progress: Progress, options: SearchOptions) {
    this.#progress = progress;
    this.#options = options;
  }

  /** Runs all pending files, in up to `jobs` processes at a time. */
  async run(jobs: number): Promise<void> {
    const files = this.#progress.pending;
    await this.#runPending(jobs);
    this.#progress.pending = files.flatMap((file) => this.#secondRun(file));
    await this.#runPending(jobs);
  }

  /** Mutants of one source file can cancel out, so a quick file that caught one runs again. */
  #secondRun(file: TestFile): TestFile[] {
    const { caughtBy, mutants } = this.#progress;
    const caught = mutants.filter(({ id }) => caughtBy[id]?.startsWith(`${file.path} > `));
    if (file.durationMs > GROUP_DURATION_MS || caught.length === 0) return [];
    return [{ ...file, loads: caught.map(({ path }) => path) }];
  }

  async #runPending(jobs: number): Promise<void> {
    const work = async (): Promise<void> => {
      for (let group = this.#take(jobs); group.length > 0; group = this.#take(jobs)) {
        const done = await this.#runGroup(group);
        this.#progress.pending = this.#progress.pending.filter((file) => !done.includes(file));
        for (const { path } of done) delete this.#progress.finished[path];
        for (const file of group) this.#running.delete(file);
        this.#options.save();
      }
    };
    await Promise.all(Array.from({ length: jobs }, work));
  }

  #remaining(files: readonly TestFile[]): string[] {
    const loaded = new Set(files.flatMap(({ loads }) => loads));
    return this.#progress.mutants
      .filter(({ id, path }) => loaded.has(path) && !(id in this.#progress.caughtBy))
      .map(({ id }) => id);
  }

  /** Takes the quickest files, or the slowest one if it would otherwise finish last and alone. */
  #take(jobs: number): TestFile[] {
    const files = this.#progress.pending.filter(
      (file) => !this.#running.has(file) && this.#remaining([file]).length > 0,
    );
    const totalMs = files.reduce((sum, { durationMs }) => sum + durationMs, 0);
    const slowestMs = files.at(-1)?.durationMs ?? 0;
    let groupMs = 0;
    const group =
      slowestMs > GROUP_DURATION_MS && slowestMs * jobs >= totalMs
        ? files.slice(-1)
        : files.filter(({ durationMs }, index) => {
            groupMs += durationMs;
            return index === 0 || groupMs <= GROUP_DURATION_MS;
          });
    for (const file of group) this.#running.add(file);
    return group;
  }

  /** Runs files together with all remaining mutants. */
  async #runTogether(files: readonly TestFile[], skipped: readonly string[]): Promise<TestResult> {
    const expectedMs = Math.max(...files.map(({ durationMs }) => durationMs));
    const limitMs = limitFor(LOAD_DURATION_MS + Math.min(expectedMs, TEST_DURATION_MS_MAX));
    const result = await this.#options.run({
      files: files.map(({ path }) => path),
      mutantIds: this.#remaining(files),
      skipped,
      limits: { cpuMs: limitMs, idleMs: limitMs },
    });
    const { unnoticed } = this.#progress;
    for (const id of result.passed.flatMap(({ effects }) => effects)) {
      unnoticed[id] = (unnoticed[id] ?? 0) + 1;
    }
    return result;
  }

  /** Returns the files that have finished: all of them, or those up to the first that failed. */
  async #runGroup(group: readonly TestFile[]): Promise<readonly TestFile[]> {
    if (group.length === 1) {
      for (const file of group) await this.#runFile(file);
      return group;
    }
    const { failure, files, passed } = await this.#runTogether(group, []);
    if (failure === undefined) return group;
    const failed = group.find(({ path }) => path === files.at(-1)) ?? group[0];
    if (failed === undefined) return group;
    const names = passed.filter(({ file }) => file === failed.path).map(({ name }) => name);
    // The last test that passed may have left the error behind.
    this.#progress.finished[failed.path] = names.slice(0, -1);
    await this.#runFile(failed);
    return group.filter((file) => file === failed || files.includes(file.path));
  }

  async #runFile(file: TestFile): Promise<void> {
    const { finished } = this.#progress;
    while (this.#remaining([file]).length > 0) {
      const before = finished[file.path] ?? [];
      const result = await this.#runTogether([file], before);
      if (result.failure === undefined) return;
      const passed = [...before, ...result.passed.map(({ name }) => name)];
      const test = { files: [file.path], skipped: passed, testsMax: 1 };
      let outcome = await this.#explain(test, result);
      finished[file.path] = passed;
      if (!outcome.isExplained && result.passed.length > 0) {
        // The failure may depend on the tests that ran before it.
        const testsMax = result.passed.length + 1;
        const isQuick = file.durationMs <= TEST_DURATION_MS_MAX;
        if (isQuick) outcome = await this.#explain({ ...test, skipped: before, testsMax }, result);
        if (outcome.isExplained) finished[file.path] = before;
      }
      if (!outcome.isExplained) {
        const { name } = outcome;
        const isStuck = name === undefined || passed.includes(name);
        const subject = isStuck ? `the rest of ${file.path}` : `${file.path} > ${name}`;
        const reason = outcome.isBroken
          ? "it fails without mutants"
          : `no single mutant causes its ${result.failure}`;
        this.#options.print(`ignored  ${subject}: ${reason}`);
        if (isStuck) return;
        finished[file.path] = [...passed, name];
      }
      this.#options.save();
    }
  }

  /** Looks for a mutant that makes `test` fail as it did in `failed`, and records the catch. */
  async #explain(
    test: Omit<TestRequest, "mutantIds" | "limits">,
    failed: TestResult,
  ): Promise<Explanation> {
    const { caughtBy, mutants, unnoticed } = this.#progress;
    const baseline = await this.#options.run({ ...test, mutantIds: [], limits: BASELINE_LIMITS });
    const name = baseline.failedTest ?? baseline.passed.at(-1)?.name;
    if (baseline.failure !== undefined) return { isExplained: false, isBroken: true, name };
    const { cpuMs, idleMs } = baseline.usage;
    const limits = { cpuMs: limitFor(cpuMs), idleMs: limitFor(cpuMs + idleMs) };
    const failureWith = async (mutantIds: readonly string[]): Promise<TestResult | null> => {
      const result = await this.#options.run({ ...test, mutantIds, limits });
      const counts = result.failure !== undefined && result.failure !== "timeout";
      return counts && result.effects.size > 0 ? result : null;
    };
    // The likeliest cause has passed the fewest tests, and was the last to take effect.
    const suspectsOf = ({ effects }: TestResult): string[] =>
      [...effects].reverse().sort((a, b) => (unnoticed[a] ?? 0) - (unnoticed[b] ?? 0));
    const bisect = async (suspects: readonly string[], split: number): Promise<boolean> => {
      for (const part of [suspects.slice(0, split), suspects.slice(split)]) {
        // Another job has caught one of them in the meantime, so the test deserves another run.
        if (suspects.some((id) => id in caughtBy)) return true;
        const result = part.length > 0 ? await failureWith(part) : null;
        if (result === null) continue;
        const rest = suspectsOf(result);
        if (part.length > 1) {
          if (await bisect(rest, Math.ceil(rest.length / 2))) return true;
          continue;
        }
        const mutant = mutants.find(({ id }) => id === part[0]);
        if (mutant === undefined || (await failureWith(part)) === null) continue;
        if (mutant.id in caughtBy) return true;
        caughtBy[mutant.id] = `${test.files[0]} > ${result.failedTest ?? name} (${result.failure})`;
        this.#options.print(`caught   ${describeMutant(mutant)}\n  by ${caughtBy[mutant.id]}`);
        return true;
      }
      return false;
    };
    return { isExplained: await bisect(suspectsOf(failed), 1), isBroken: false, name };
  }
}
