/**
 * Runs a command that must not outlive a lock or a won election. The command stays in the process
 * group of `balsa`, so that it can use the terminal; its descendants are found by their ancestry.
 */
import { setTimeout as sleep } from "node:timers/promises";
import { isHangupIgnored } from "../../platform/hangup";
import {
  isDetached,
  isInForeground,
  ownChildren,
  type Process,
  ProcessTree,
  signalAll,
} from "./processes";
import { startSignalProbe } from "./signal-probe";
import { adoptOrphans, type Inheritance, reap, spawnCommand } from "./spawn";
import { startWatchdog } from "./watchdog";

/** The longest time from `SIGTERM` to `SIGKILL`. */
const GRACE_MS_MAX = 5_000;
/** How long to wait for processes that survive `SIGKILL`, such as those of another user. */
const KILL_TIMEOUT_MS = 1_000;
/** How often adopted processes are reported to the watchdog while the command runs. */
const RUNNING_POLL_MS = 250;
/** How often terminating processes are checked. */
const EXIT_POLL_MS = 10;
/** How long a process gets to detach itself, or to restore the terminal before it is suspended. */
const SETTLE_MS = 100;

/** The signals that stop `balsa`, except a hangup that `nohup` ignores. */
export const stopSignals = (): readonly NodeJS.Signals[] =>
  isHangupIgnored() ? ["SIGINT", "SIGTERM"] : ["SIGINT", "SIGTERM", "SIGHUP"];

/** Any other signal that kills `balsa` leaves the command to the watchdog. */
const OTHER_FORWARDED: readonly NodeJS.Signals[] = ["SIGQUIT", "SIGUSR1", "SIGUSR2", "SIGALRM"];
const SUSPENDING: readonly NodeJS.Signals[] = ["SIGTSTP", "SIGTTIN", "SIGTTOU"];

export interface ChildOptions {
  /** Added to the inherited environment. */
  readonly variables: Readonly<Record<string, string>>;
  /** When it is aborted, the command and all its descendants get `SIGTERM`. */
  readonly signal: AbortSignal;
  /** How long the lock remains exclusive. After an abort, `SIGKILL` follows within half of it. */
  readonly remainingMs?: () => number;
  /** Called before terminating processes that the command left running after a normal exit. */
  readonly onLeftovers?: (pids: readonly number[]) => void;
}

/**
 * Returns the command's exit code once its descendants have exited too. Detached processes survive
 * only if the command was not interrupted. Throws a `UsageError` if it cannot be run.
 */
export async function runChild(
  command: readonly string[],
  options: ChildOptions,
  inheritance: Inheritance = currentInheritance(),
): Promise<number> {
  const environment = withVariables(inheritance.environment, options.variables);
  return new Supervisor(options).run(command, { ...inheritance, environment });
}

const encodeVariables = (
  variables: Readonly<Record<string, string | undefined>>,
): readonly Buffer[] =>
  Object.entries(variables).map(([name, value]) => Buffer.from(`${name}=${value}`));

const currentInheritance = (): Inheritance => ({
  environment: encodeVariables(process.env),
  descriptors: [],
  openFilesMax: null,
});

function withVariables(environment: readonly Buffer[], variables: ChildOptions["variables"]) {
  const isKept = (entry: Buffer) =>
    !Object.hasOwn(variables, entry.toString("latin1", 0, entry.indexOf("=")));
  return [...environment.filter(isKept), ...encodeVariables(variables)];
}

class Supervisor {
  // These two start first, so that they are not part of the tree.
  readonly #watchdog = startWatchdog();
  readonly #signalProbe = startSignalProbe((name) => signalAll(this.#tree.list(), name));
  readonly #tree = new ProcessTree();
  readonly #options: ChildOptions;
  #pid = 0;
  #exitCode: number | null = null;
  #killAtMs = Number.POSITIVE_INFINITY;
  /** The signals that `balsa` has received while the command ran. */
  readonly #received = new Set<NodeJS.Signals>();
  #suspension: NodeJS.Timeout | undefined;
  #wake = () => {};

  constructor(options: ChildOptions) {
    this.#options = options;
  }

  async run(command: readonly string[], inheritance: Inheritance): Promise<number> {
    const { signal } = this.#options;
    const listeners = [
      ...[...stopSignals(), ...OTHER_FORWARDED].map((name) => [name, this.#forward] as const),
      ...SUSPENDING.map((name) => [name, this.#suspendSoon] as const),
      ["SIGCONT", () => clearTimeout(this.#suspension)] as const,
      ["SIGCHLD", () => this.#wake()] as const,
    ];
    for (const [name, listener] of listeners) process.on(name, listener);
    signal.addEventListener("abort", this.#onAbort);
    try {
      signal.throwIfAborted();
      adoptOrphans();
      // Starting the watchdog takes time. After a stall there, only the clock shows the loss.
      if (this.#options.remainingMs?.() === 0) return 1;
      this.#pid = spawnCommand(command, inheritance);
      for (this.#poll(); this.#exitCode === null && !signal.aborted; this.#poll()) {
        await this.#pause(RUNNING_POLL_MS);
      }
      await this.#terminate();
      return this.#exitCode ?? 1;
    } finally {
      clearTimeout(this.#suspension);
      this.#watchdog.dismiss();
      this.#signalProbe.dismiss();
      signal.removeEventListener("abort", this.#onAbort);
      for (const [name, listener] of listeners) process.off(name, listener);
    }
  }

  /** Returns early when a child exits or the lock is lost. */
  async #pause(delayMs: number): Promise<void> {
    const { promise, resolve } = Promise.withResolvers<void>();
    this.#wake = resolve;
    const timer = setTimeout(resolve, delayMs);
    await promise;
    clearTimeout(timer);
  }

  /** Reaps the children that have exited, and reports the others to the watchdog. */
  #poll(): void {
    this.#exitCode ??= reap(this.#pid);
    const adopted = ownChildren().filter(
      (pid) => pid !== this.#pid && this.#tree.includesChild(pid) && reap(pid) === null,
    );
    this.#watchdog.guard(this.#exitCode === null ? [this.#pid, ...adopted] : adopted);
  }

  readonly #onAbort = (): void => {
    // Half of the lease's remaining time: a twentieth of the TTL after a network failure, and none
    // if the lock was deleted.
    const graceMs = (this.#options.remainingMs?.() ?? Number.POSITIVE_INFINITY) / 2;
    this.#killAtMs = Math.min(this.#killAtMs, performance.now() + graceMs);
    this.#wake();
  };

  /** A shell does not pass signals on, so those that request an exit go to the whole tree. */
  readonly #forward = (name: NodeJS.Signals): void => {
    this.#received.add(name);
    const tree = this.#tree.list();
    const isFromKeyboard = name === "SIGINT" || name === "SIGQUIT";
    // The terminal may already have signalled the whole process group.
    if (isFromKeyboard && isInForeground()) this.#signalProbe.check(name);
    else if (isFromKeyboard || name === "SIGTERM") signalAll(tree, name);
    else if (this.#exitCode === null) signalAll([{ pid: this.#pid }], name);
  };

  readonly #suspendSoon = (name: NodeJS.Signals): void => {
    clearTimeout(this.#suspension);
    this.#suspension = setTimeout(() => void this.#suspend(name), SETTLE_MS);
  };

  /** A suspended `balsa` does not renew its lease, so the whole tree is suspended with it. */
  async #suspend(name: NodeJS.Signals): Promise<void> {
    const { signal } = this.#options;
    if (signal.aborted) return;
    signalAll(this.#tree.list(), "SIGSTOP");
    // Again, for processes that were started during the first pass.
    signalAll(this.#tree.list(), "SIGSTOP");
    process.off(name, this.#suspendSoon);
    process.kill(process.pid, name);
    // Execution resumes here after SIGCONT. The overdue timers of the lease run during the pause.
    process.on(name, this.#suspendSoon);
    await sleep(SETTLE_MS);
    if (!signal.aborted) signalAll(this.#tree.list(), "SIGCONT");
  }

  /** The processes that must exit before the lock is released. */
  #remaining(): readonly Process[] {
    this.#poll();
    // One pass can miss a process that is started by another one that then exits.
    const first = this.#tree.list();
    const all = first.length > 0 ? first : this.#tree.list();
    return this.#wasInterrupted() ? all : all.filter((one) => !isDetached(one));
  }

  #wasInterrupted(): boolean {
    const wasSignalled = this.#received.size > 0 && this.#exitCode !== 0;
    const wasStopped = stopSignals().some((name) => this.#received.has(name));
    return this.#options.signal.aborted || wasSignalled || wasStopped;
  }

  async #terminate(): Promise<void> {
    if (!this.#wasInterrupted() && this.#remaining().length > 0) await this.#pause(SETTLE_MS);
    this.#killAtMs = Math.min(this.#killAtMs, performance.now() + GRACE_MS_MAX);
    let remaining = this.#remaining();
    if (!this.#wasInterrupted() && remaining.length > 0) {
      this.#options.onLeftovers?.(remaining.map(({ pid }) => pid));
    }
    // Many programs take a second SIGTERM as the order to skip their cleanup.
    if (!this.#received.has("SIGTERM")) signalAll(remaining, "SIGTERM");
    let killedAtMs: number | null = null;
    for (; remaining.length > 0; remaining = this.#remaining()) {
      const nowMs = performance.now();
      if (nowMs >= this.#killAtMs) {
        signalAll(remaining, "SIGKILL");
        killedAtMs ??= nowMs;
        if (nowMs - killedAtMs > KILL_TIMEOUT_MS) break;
      }
      await this.#pause(EXIT_POLL_MS);
    }
    this.#poll();
  }
}
