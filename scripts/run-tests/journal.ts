/** Stores the seed of a run and the log and result of each step, so that the run can resume. */
import { existsSync, mkdirSync, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Result, resultOfInterrupted } from "./result";
import type { Step } from "./step";

function writeAtomically(path: string, value: unknown): void {
  writeFileSync(`${path}.tmp`, JSON.stringify(value));
  renameSync(`${path}.tmp`, path);
}

/** Throws an error that names the file if it is damaged, for example by a power cut. */
function readChecked<Value>(path: string, isValid: (value: Value | null) => boolean): Value {
  try {
    const value = JSON.parse(readFileSync(path, "utf8"));
    if (isValid(value)) return value;
  } catch (error) {
    if (!(error instanceof SyntaxError)) throw error;
  }
  throw new Error(`${path} is damaged: delete it, and run the command again`);
}

const isResult = (value: Result | null): boolean =>
  [value?.passed, value?.failed, value?.skipped].every(Number.isInteger);

export class Journal {
  readonly seed: number;

  /** `newSeed` applies only if the folder holds no earlier run. */
  constructor(
    readonly folder: string,
    newSeed: number,
  ) {
    mkdirSync(folder, { recursive: true });
    const path = join(folder, "seed.json");
    if (!existsSync(path)) writeAtomically(path, newSeed);
    this.seed = readChecked<number>(path, Number.isInteger);
  }

  logPath(step: Step): string {
    return this.#path(step, "log");
  }

  readLog(step: Step): string {
    return existsSync(this.logPath(step)) ? readFileSync(this.logPath(step), "utf8") : "";
  }

  /** Returns null if the step must still run. A failure counts even if its step did not finish. */
  resultOf(step: Step): Result | null {
    const path = this.#path(step, "json");
    if (existsSync(path)) return readChecked(path, isResult);
    return resultOfInterrupted(step, this.readLog(step));
  }

  record(step: Step, result: Result): void {
    writeAtomically(this.#path(step, "json"), result);
  }

  /** Takes over the result of another run, unless the step already has one. */
  adopt(step: Step, result: Result): void {
    if (this.resultOf(step) === null) this.record(step, result);
  }

  /** Deletes the result of a step, and keeps its log under another name. */
  forget(step: Step): void {
    rmSync(this.#path(step, "json"), { force: true });
    if (!existsSync(this.logPath(step))) return;
    renameSync(this.logPath(step), this.#path(step, `${Date.now()}.log`));
  }

  #path({ name }: Step, extension: string): string {
    return join(this.folder, `${name.replaceAll("/", "+")}.${extension}`);
  }
}
