/** A node that runs as a separate process, with its own ports, data directory and log file. */
import { closeSync, existsSync, openSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { within } from "./deadline";
import { EXECUTABLE, kindInLog, kindOf, SOURCE_ENTRY } from "./executable";

export interface NodeOptions {
  readonly id: number;
  /** Omits `--id`, because `flags` identifies the node. */
  readonly isNamed?: boolean;
  readonly apiPort: number;
  readonly peerPort: number;
  /** The value of `--cluster`. Null for a node that joins or is already a member. */
  readonly founders: string | null;
  readonly dataDirectory: string;
  readonly logFile: string;
  /** The `balsa` command that starts the node, such as `restore FILE`. Defaults to `serve`. */
  readonly command?: readonly string[] | undefined;
  /** Extra command-line flags. */
  readonly flags: readonly string[];
  /** A prefix for the command, such as a tracer. */
  readonly wrapper: readonly string[];
  /** The folder of another version of Balsa that the node runs. */
  readonly version?: string | undefined;
  /** A binary's absolute path, or `LAUNCHER`. Defaults to `EXECUTABLE`; `version` overrides it. */
  readonly executable?: string | undefined;
}

const LOG_LINES_SHOWN = 60;

/** Returns the environment without inherited settings of Balsa and of the allocator. */
export const cleanEnvironment = (): Record<string, string | undefined> =>
  Object.fromEntries(
    Object.entries(process.env).filter(([name]) => !/^(BALSA|MIMALLOC)_/.test(name)),
  );

/** Returns the `balsa` command under test. Balsa would warn of the harness's variable. */
export const balsaCommand = (): readonly string[] => [
  "env",
  "-u",
  "BALSA_TEST_EXECUTABLE",
  EXECUTABLE,
];

/** Returns the `balsa` command of a checkout, which selects its Bun and the runtime's settings. */
const commandOf = (root: string): string => join(root, "src/balsa.sh");

export class NodeProcess {
  private child: Bun.Subprocess | null = null;
  private wrongKind: Error | null = null;

  constructor(readonly options: NodeOptions) {}

  get id() {
    return this.options.id;
  }
  get apiPort() {
    return this.options.apiPort;
  }
  get isRunning() {
    return this.child !== null && this.child.exitCode === null && this.child.signalCode === null;
  }
  get pid() {
    if (!this.child) throw new Error(`node ${this.id} was never started`);
    return this.child.pid;
  }

  /** Starts the process and appends its output to the log. `wrapper` applies to this start only. */
  start(wrapper = this.options.wrapper): void {
    if (this.isRunning) throw new Error(`node ${this.id} is already running`);
    const { id, founders, apiPort, dataDirectory, logFile, flags, version } = this.options;
    const { executable = EXECUTABLE } = this.options;
    const isSource = version !== undefined || wrapper.includes(SOURCE_ENTRY);
    const kind = isSource ? "ordinary" : kindOf(executable);
    const logOffset = this.log().length;
    const log = openSync(logFile, "a");
    this.child = Bun.spawn(
      [
        ...wrapper,
        version === undefined ? executable : commandOf(version),
        ...(this.options.command ?? ["serve"]),
        ...(this.options.isNamed ? [] : ["--id", String(id)]),
        ...(founders === null ? [] : ["--cluster", founders]),
        ...["--api", `127.0.0.1:${apiPort}`, "--data", dataDirectory, ...flags],
      ],
      { cwd: version ?? projectRoot, env: cleanEnvironment(), stdio: ["ignore", log, log] },
    );
    closeSync(log);
    void this.child.exited.then(() => {
      const logged = kindInLog(this.log().slice(logOffset)) ?? kind;
      if (logged !== kind)
        this.wrongKind = new Error(`node ${id} ran the ${logged} build instead of the ${kind} one`);
    });
  }

  /** Sends a signal and does not wait. */
  signal(name: NodeJS.Signals): void {
    if (this.isRunning) this.child?.kill(name);
  }

  /** Sends SIGKILL and waits for the process to exit. Throws if any run was of the wrong build. */
  async kill(): Promise<void> {
    this.signal("SIGKILL");
    await this.child?.exited;
    if (this.wrongKind) throw this.wrongKind;
  }

  /** Sends SIGTERM and returns the exit code. Throws if the process still runs after a minute. */
  async stop(): Promise<number> {
    this.signal("SIGTERM");
    return this.exitCode(EVENT_MS_MAX);
  }

  /** Waits for the process to exit. Throws after `timeoutMs`. */
  async exitCode(timeoutMs: number): Promise<number> {
    const code = this.child === null ? null : await within(timeoutMs, this.child.exited);
    if (code === null) throw new Error(`node ${this.id} did not exit within ${timeoutMs} ms`);
    if (this.wrongKind) throw this.wrongKind;
    return code;
  }

  /** Returns the node's output since its first start. */
  log(): string {
    const { logFile } = this.options;
    return existsSync(logFile) ? readFileSync(logFile, "utf8") : "";
  }

  /** The end of the log, for a failure report. */
  logTail(): string {
    return this.log().trimEnd().split("\n").slice(-LOG_LINES_SHOWN).join("\n");
  }

  /** Returns the path of a file in the data directory. */
  dataPath(name: string): string {
    return join(this.options.dataDirectory, name);
  }
}
