/**
 * Distinguishes `kill -INT` from Ctrl-C, which the terminal sends to the whole process group. The
 * runtime does not report a signal's sender, so a helper shell in the same group checks whether it
 * received the signal too.
 */
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";

/** Echoes each line, unless a signal came before it. A trap makes `read` fail, like end of file. */
const SCRIPT = `
trap 'seen=1 interrupted=1' INT QUIT
while :; do
  interrupted=
  if read -r name; then
    [ "$seen" ] || echo "$name"
    seen=
  elif [ -z "$interrupted" ]; then
    exit
  fi
done`;

export interface SignalProbe {
  /** Calls `onMissed` unless the process group has received this signal too. */
  check(name: "SIGINT" | "SIGQUIT"): void;
  dismiss(): void;
}

export function startSignalProbe(onMissed: (name: NodeJS.Signals) => void): SignalProbe {
  const shell = spawn("/bin/sh", ["-c", SCRIPT, "witness"], {
    env: {},
    stdio: ["pipe", "pipe", "ignore"],
  });
  // Without a shell, every signal is assumed to come from the terminal.
  shell.on("error", () => {});
  shell.stdin?.on("error", () => {});
  if (shell.stdout) {
    createInterface(shell.stdout).on("line", (name) => {
      if (name === "SIGINT" || name === "SIGQUIT") onMissed(name);
    });
  }
  return {
    check: (name) => void shell.stdin?.write(`${name}\n`),
    dismiss: () => void shell.kill("SIGKILL"),
  };
}
