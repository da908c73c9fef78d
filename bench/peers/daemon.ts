/** Manages one server process of a peer. */
import { closeSync, existsSync, openSync, readFileSync } from "node:fs";

const LOG_CHARACTERS_SHOWN = 2_000;

export interface DaemonOptions {
  readonly name: string;
  readonly command: readonly string[];
  readonly logFile: string;
}

/** Variables that would change the defaults of a product or of its runtime. */
const TUNING_VARIABLE =
  /^((BALSA|ETCD|MIMALLOC|BUN)_|NODE_OPTIONS$|GO(GC|MAXPROCS|MEMLIMIT|DEBUG)$)/;

export const withoutTuning = (environment: NodeJS.ProcessEnv): NodeJS.ProcessEnv =>
  Object.fromEntries(Object.entries(environment).filter(([name]) => !TUNING_VARIABLE.test(name)));

/** Child processes to kill when this process exits. */
const running = new Set<Bun.Subprocess>();
process.on("exit", () => {
  for (const child of running) child.kill("SIGKILL");
});

export function killOnExit(child: Bun.Subprocess): void {
  running.add(child);
  void child.exited.then(() => running.delete(child));
}

export class Daemon {
  readonly #options: DaemonOptions;
  #child: Bun.Subprocess | null = null;

  constructor(options: DaemonOptions) {
    this.#options = options;
  }

  get isRunning(): boolean {
    return this.#child !== null && this.#child.exitCode === null && !this.#child.signalCode;
  }

  /** Throws if the process is not running. */
  get pid(): number {
    if (this.#child === null || !this.isRunning) {
      throw new Error(`${this.#options.name} is not running: ${this.logTail()}`);
    }
    return this.#child.pid;
  }

  start(extraFlags: readonly string[] = []): void {
    const { command, logFile } = this.#options;
    const log = openSync(logFile, "a");
    const child: Bun.Subprocess = Bun.spawn([...command, ...extraFlags], {
      env: withoutTuning(process.env),
      stdio: ["ignore", log, log],
    });
    closeSync(log);
    killOnExit(child);
    this.#child = child;
  }

  signal(name: NodeJS.Signals): void {
    if (this.isRunning) this.#child?.kill(name);
  }

  /** Sends SIGKILL and waits for the exit. */
  async kill(): Promise<void> {
    this.signal("SIGKILL");
    await this.#child?.exited;
  }

  logTail(): string {
    const { logFile } = this.#options;
    return existsSync(logFile) ? readFileSync(logFile, "utf8").slice(-LOG_CHARACTERS_SHOWN) : "";
  }
}
