/** Kills a command if this process dies without doing so, as after `SIGKILL` or a crash. */
import { spawn } from "node:child_process";

/**
 * Reads lines of process ids until the pipe closes, then kills those of the last line with their
 * descendants. A process is stopped before its children are listed, so that it starts no more.
 */
const SCRIPT = `
children() {
  if [ -d /proc/self ]; then
    grep -l "^PPid:[[:space:]]*$1\\$" /proc/[0-9]*/status | cut -d/ -f3
  else
    pgrep -P "$1"
  fi
}
kill_trees() {
  while [ $# -gt 0 ]; do
    kill -STOP "$1" && kill_trees $(children "$1")
    kill -KILL "$1"
    shift
  done
}
trap '' HUP INT QUIT TERM
while read -r line; do pids=$line; done
kill_trees $pids`;

export interface Watchdog {
  /** Replaces the processes to kill. */
  guard(pids: readonly number[]): void;
  dismiss(): void;
}

/** Starts a shell in a session of its own, where signals to the process group do not reach it. */
export function startWatchdog(): Watchdog {
  const shell = spawn("/bin/sh", ["-c", SCRIPT, "watchdog"], {
    detached: true,
    env: { PATH: `/usr/bin:/bin:${process.env.PATH}` },
    stdio: ["pipe", "ignore", "ignore"],
  });
  // Without a shell, as in a minimal container, the command runs without this protection.
  shell.on("error", () => {});
  shell.stdin?.on("error", () => {});
  let guarded = "";
  return {
    guard(pids) {
      const line = `${pids.join(" ")}\n`;
      if (line !== guarded) shell.stdin?.write(line);
      guarded = line;
    },
    dismiss: () => void shell.kill("SIGKILL"),
  };
}
