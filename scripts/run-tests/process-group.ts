/** Runs a command in a process group of its own, so that none of its children outlives it. */
import { spawnSync } from "node:child_process";
import { closeSync, openSync } from "node:fs";

export interface Exit {
  /** As in a shell, it is 128 plus the signal's number if a signal killed the command. */
  readonly code: number;
  readonly isTimedOut: boolean;
}

export interface GroupOptions {
  readonly cwd: string;
  readonly env: Readonly<Record<string, string | undefined>>;
  /** The file that receives stdout and stderr. */
  readonly logPath: string;
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

/** How long processes may clean up between SIGTERM and SIGKILL. */
const GRACE_MS = 10_000;
const POLL_MS = 20;

/** Returns whether the group still had a process. */
function signalGroup(id: number, signal: NodeJS.Signals | 0): boolean {
  try {
    return process.kill(-id, signal);
  } catch {
    return false;
  }
}

/** Returns the group and those that its descendants have started. Without `ps`, only the first. */
function groupsUnder(id: number): readonly number[] {
  const { stdout } = spawnSync("ps", ["-A", "-o", "pid=", "-o", "ppid=", "-o", "pgid="]);
  const rows = [...`${stdout}`.matchAll(/(\d+) +(\d+) +(\d+)/g)].map((row) => ({
    pid: Number(row[1]),
    parent: Number(row[2]),
    group: Number(row[3]),
  }));
  const groups = new Set([id]);
  for (const known of groups) {
    const members = new Set(rows.filter(({ group }) => group === known).map(({ pid }) => pid));
    for (const { group, parent } of rows) if (members.has(parent) && group > 1) groups.add(group);
  }
  return [...groups];
}

async function stopGroup(id: number): Promise<void> {
  signalGroup(id, "SIGTERM");
  // A test may have suspended a node.
  signalGroup(id, "SIGCONT");
  const deadlineMs = performance.now() + GRACE_MS;
  while (signalGroup(id, 0) && performance.now() < deadlineMs) await Bun.sleep(POLL_MS);
  signalGroup(id, "SIGKILL");
}

/** Stops the whole group when the command exits, times out or is aborted by `signal`. */
export async function runInGroup(command: readonly string[], options: GroupOptions): Promise<Exit> {
  const { cwd, env, logPath, signal, timeoutMs } = options;
  const log = openSync(logPath, "a");
  const child = Bun.spawn([...command], { cwd, env, detached: true, stdio: ["ignore", log, log] });
  closeSync(log);
  const { promise, resolve } = Promise.withResolvers<"exited" | "timedOut" | "aborted">();
  const timer = setTimeout(() => resolve("timedOut"), timeoutMs);
  const onAbort = () => resolve("aborted");
  signal.addEventListener("abort", onAbort);
  void child.exited.then(() => resolve("exited"));
  const cause = await promise;
  clearTimeout(timer);
  signal.removeEventListener("abort", onAbort);
  if (cause === "exited") signalGroup(child.pid, "SIGKILL");
  else await Promise.all(groupsUnder(child.pid).map(stopGroup));
  return { code: await child.exited, isTimedOut: cause === "timedOut" };
}
