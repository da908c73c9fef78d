/** Parses a node's system calls from `strace -f -ttt -T`. */
import { readFileSync } from "node:fs";

/**
 * Returns a wrapper that traces writes and syncs, with strings long enough for a response or a
 * batch of small entries. With `syncDelayMs`, each `fdatasync` takes that much longer.
 */
export const traced = (tracePath: string, syncDelayMs = 0): readonly string[] => [
  ...["strace", "-D", "-f", "--seccomp-bpf", "-ttt", "-T", "-s", "4096", "-o", tracePath],
  ...["-e", "trace=fdatasync,fsync,write,writev,pwrite64,pwritev,sendto,sendmsg"],
  ...(syncDelayMs > 0 ? ["-e", `inject=fdatasync:delay_enter=${syncDelayMs * 1000}`] : []),
];

export interface Syscall {
  readonly name: string;
  /** The arguments as strace prints them, without the return value. */
  readonly text: string;
  /** Seconds since the epoch, comparable between processes of one machine. */
  readonly startS: number;
  readonly endS: number;
}

const WHOLE = /^(\d+) +([\d.]+) (\w+)\((.*) = -?\d+.* <([\d.]+)>$/;
const BEGUN = /^(\d+) +([\d.]+) (\w+)\((.*) <unfinished \.\.\.>$/;
const RESUMED = /^(\d+) +([\d.]+) <\.\.\. (\w+) resumed>(.*) = -?\d+.* <([\d.]+)>$/;

/** Parses a trace and rejoins calls that were split by another thread's output. */
export function parseTrace(text: string): readonly Syscall[] {
  const calls: Syscall[] = [];
  const open = new Map<string, { readonly startS: number; readonly text: string }>();
  for (const line of text.split("\n")) {
    const whole = WHOLE.exec(line);
    const begun = BEGUN.exec(line);
    const resumed = RESUMED.exec(line);
    if (whole) {
      const [, , start, name = "", args = "", took] = whole;
      const startS = Number(start);
      calls.push({ name, text: args, startS, endS: startS + Number(took) });
    } else if (begun) {
      const [, thread = "", start, , args = ""] = begun;
      open.set(thread, { startS: Number(start), text: args });
    } else if (resumed) {
      const [, thread = "", resumedAt, name = "", rest = ""] = resumed;
      const first = open.get(thread);
      open.delete(thread);
      // The resuming line is printed when the call has returned.
      if (first) calls.push({ ...first, name, text: first.text + rest, endS: Number(resumedAt) });
    }
  }
  return calls;
}

/** Returns the calls of the process `pid`, or null until its exit is in the trace. */
export function readTrace(path: string, pid: number): readonly Syscall[] | null {
  const text = readFileSync(path, "utf8");
  return new RegExp(`^${pid} +[\\d.]+ \\+\\+\\+ `, "m").test(text) ? parseTrace(text) : null;
}

const isFileWrite = ({ name }: Syscall) => name.startsWith("pwrite");
const isSync = ({ name }: Syscall) => name === "fdatasync" || name === "fsync";
const descriptorOf = ({ text }: Syscall) => Number.parseInt(text, 10);

/**
 * Returns when `needle` became durable, which is the end of the first sync of its file that started
 * after it was written.
 */
export function durableAt(calls: readonly Syscall[], needle: string): number | null {
  const written = calls.find((call) => isFileWrite(call) && call.text.includes(needle));
  if (!written) return null;
  const syncs = calls.filter(
    (call) =>
      isSync(call) && descriptorOf(call) === descriptorOf(written) && call.startS >= written.endS,
  );
  return syncs.length === 0 ? null : Math.min(...syncs.map(({ endS }) => endS));
}

/** Returns when the node sent a successful HTTP response that contains `needle`. */
export function respondedAt(calls: readonly Syscall[], needle: string): number | null {
  const isAnswer = ({ text }: Syscall) => text.includes("HTTP/1.1 200") && text.includes(needle);
  return calls.find((call) => !isFileWrite(call) && isAnswer(call))?.startS ?? null;
}
