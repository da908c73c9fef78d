/** Finds and signals a command and all its descendants. */
import { spawnSync } from "node:child_process";
import { readdirSync, readFileSync } from "node:fs";

export interface Process {
  readonly pid: number;
  readonly parent: number;
  /** Distinguishes it from a later process with the same id. */
  readonly startedAt: string;
}

/** Null if the process is gone, or the system has no `/proc`. */
function readProcFile(path: string): string | null {
  try {
    return readFileSync(`/proc/${path}`, "utf8");
  } catch {
    return null;
  }
}

function readStat(pid: number) {
  const stat = readProcFile(`${pid}/stat`);
  if (stat === null) return null;
  // The program's name precedes these fields, and may contain spaces and parentheses.
  const fields = stat.slice(stat.lastIndexOf(")") + 2).split(" ");
  const [state, parent, group, session, , foregroundGroup] = fields;
  return {
    isZombie: state === "Z",
    parent: Number(parent),
    isInForeground: group === foregroundGroup,
    session,
    startedAt: fields[19] ?? "",
    ignoresHangup: (BigInt(fields[30] ?? 0) & 1n) === 1n,
  };
}

/** All processes except zombies. */
function readProcesses(): readonly Process[] {
  if (process.platform !== "linux") return readProcessesWithPs();
  return readdirSync("/proc").flatMap((name) => {
    const pid = Number(name);
    const stat = pid > 0 ? readStat(pid) : null;
    return stat === null || stat.isZombie ? [] : [{ pid, ...stat }];
  });
}

function readProcessesWithPs(): readonly Process[] {
  const ps = spawnSync("/bin/ps", ["-A", "-o", "pid=,ppid=,stat=,lstart="], { encoding: "utf8" });
  return [...(ps.stdout ?? "").matchAll(/^ *(\d+) +(\d+) +[^Z ]\S* +(.*)$/gm)]
    .map(([, pid, parent, startedAt = ""]) => ({
      pid: Number(pid),
      parent: Number(parent),
      startedAt,
    }))
    .filter(({ pid }) => pid !== ps.pid);
}

/** The children of this process, zombies included; none if the system does not list them. */
export const ownChildren = (): readonly number[] =>
  readProcFile(`self/task/${process.pid}/children`)?.match(/\d+/g)?.map(Number) ?? [];

/** Whether Ctrl-C on the terminal signals the process group of this process. */
export const isInForeground = (): boolean =>
  readStat(process.pid)?.isInForeground ?? process.stdin.isTTY === true;

/** Whether a process was started to outlive its caller: as a daemon, by `setsid` or by `nohup`. */
export function isDetached({ pid }: Process): boolean {
  const [own, other] = [readStat(process.pid), readStat(pid)];
  if (own === null || other === null) return false;
  return other.session !== own.session || (other.ignoresHangup && !own.ignoresHangup);
}

const processIdentity = ({ pid, startedAt }: Process): string => `${pid} ${startedAt}`;

/** The children that this process starts from now on, and their descendants. */
export class ProcessTree {
  /** Earlier children, such as the `tee` of `balsa lock … > >(tee log)`. */
  readonly #unrelated = readProcesses().filter(({ parent }) => parent === process.pid);
  /** Remembered because only Linux lets this process adopt them when their parent exits. */
  #known: ReadonlySet<string> = new Set();

  /** Whether a child of this process belongs to the tree. */
  includesChild(pid: number): boolean {
    return !this.#unrelated.some((other) => other.pid === pid);
  }

  /** Returns the processes of the tree that are still running. */
  list(): readonly Process[] {
    const all = readProcesses();
    const found = new Set(
      all.filter(
        (one) =>
          this.#known.has(processIdentity(one)) ||
          (one.parent === process.pid && this.includesChild(one.pid)),
      ),
    );
    const childrenOf = Map.groupBy(all, ({ parent }) => parent);
    for (const { pid } of found) for (const child of childrenOf.get(pid) ?? []) found.add(child);
    this.#known = new Set([...found].map(processIdentity));
    return [...found];
  }
}

export function signalAll(processes: readonly { pid: number }[], name: NodeJS.Signals): void {
  for (const { pid } of processes) {
    try {
      process.kill(pid, name);
    } catch {
      // It has exited in the meantime, or runs as another user.
    }
  }
}
