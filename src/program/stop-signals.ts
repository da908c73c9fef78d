/**
 * The signals that stop a node. This file imports nothing that takes long and runs first, because a
 * signal that nobody listens for ends the process without a word, or is lost where the process is
 * the first one of a container.
 */
import { readFileSync } from "node:fs";
import { isHangupIgnored } from "../base/hangup";

const STOP_SIGNALS = ["SIGTERM", "SIGINT", "SIGHUP"] as const;
export type StopSignal = (typeof STOP_SIGNALS)[number];

let isListening = false;
/** At first nothing is under way that a stop would have to finish. */
let stop: (signal: StopSignal) => void = () => process.exit(0);

/** From now on a signal ends the process with exit code 0, or does what `onStopSignal` was told. */
export function listenForStop(): void {
  if (isListening) return;
  isListening = true;
  for (const signal of STOP_SIGNALS) {
    if (signal === "SIGHUP" && isHangupIgnored() !== false) continue;
    process.on(signal, () => stop(signal));
  }
  const starter = findStarter();
  if (starter === null) return;
  const timer = setInterval(() => {
    if (findStarter() === starter) return;
    clearInterval(timer);
    stop("SIGTERM");
  }, STARTER_POLL_MS).unref();
}

/** `balsa dev` gives its process id to the nodes that it starts: they stop when it is killed. */
export const RUNNER_VARIABLE = "RUNNER_OF_BALSA";
const STARTER_POLL_MS = 300;

/**
 * The processes that this one must not outlive: `balsa dev`, or npm, which passes few signals on,
 * with the shell of `npx` between. Null without any, or where the system does not tell.
 */
function findStarter(): string | null {
  const parent = process.ppid;
  if (process.env[RUNNER_VARIABLE] === `${parent}`) return `${parent}`;
  try {
    const commandOf = (pid: number | string) => readFileSync(`/proc/${pid}/cmdline`, "utf8");
    const command = commandOf(parent);
    if (/^npm\b/.test(command)) return `${parent}`;
    if (!/^[^\0]*sh\0-c\0/.test(command)) return null;
    const [, npx = ""] =
      /^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${parent}/status`, "utf8")) ?? [];
    // The shell of `npm run` may leave a node behind on purpose, with `&`.
    return /^npm exec\b/.test(commandOf(npx)) ? `${parent} ${npx}` : null;
  } catch {
    return null;
  }
}

/** Calls `onSignal` for every signal from now on, also for one that repeats another. */
export function onStopSignal(onSignal: (signal: StopSignal) => void): void {
  stop = onSignal;
}
