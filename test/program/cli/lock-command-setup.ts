/** What the quick and the slow tests of `lock-command` share. */
import { test } from "bun:test";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { requires } from "../../support/requirements";

export const CHILD = join(import.meta.dir, "../../../src/program/cli/child");

/** Supervises `command`. Closing standard input simulates the loss of the lock. */
export function supervise(command, remainingMs = 1_000) {
  const program = `
    import { runChild } from ${JSON.stringify(CHILD)};
    const lost = new AbortController();
    Bun.stdin.text().then(() => lost.abort());
    const options = { signal: lost.signal, variables: {}, remainingMs: () => ${remainingMs} };
    options.onLeftovers = (pids) => console.error("left", ...pids);
    process.exit(await runChild(${JSON.stringify(command)}, options));`;
  const streams = { stdin: "pipe", stdout: "pipe", stderr: "pipe" };
  return Bun.spawn([process.execPath, "-e", program], streams);
}

/** Runs a script that prints process ids, and waits until it has printed `count` of them. */
export async function start(script, count) {
  const supervisor = supervise(["sh", "-c", script]);
  const reader = supervisor.stdout.getReader();
  let text = "";
  while (text.split("\n").length <= count) {
    const { done, value } = await reader.read();
    if (done) throw new Error(await supervisor.stderr.text());
    text += Buffer.from(value);
  }
  return { supervisor, pids: text.trim().split("\n").map(Number) };
}

function stateOf(pid) {
  try {
    return /\) (\S)/.exec(readFileSync(`/proc/${pid}/stat`, "utf8"))[1];
  } catch {
    return "Z";
  }
}
export const running = (pids) => pids.filter((pid) => stateOf(pid) !== "Z");

export const WORKER = "sh -c 'echo $$; exec sleep 30'";
export const linux = test.if(requires(existsSync("/proc/self"), "/proc missing"));
