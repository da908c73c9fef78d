/** Wrapper commands for a node. `$1` is the executable, and the rest are its arguments. */
import { join } from "node:path";
import { RUNTIME_ENV } from "../../../src/program/process/runtime-settings";
import { projectRoot } from "../../architecture/source";
import { EXECUTABLE, LAUNCHER, SOURCE_ENTRY } from "./executable";

export const bash = (script: string): readonly string[] => ["bash", "-c", script, "bash"];

/** With the runtime's settings, a binary does not execute itself again. */
const env = (variables: Readonly<Record<string, string>>): readonly string[] => [
  "env",
  ...Object.entries({ ...RUNTIME_ENV, ...variables }).map((entry) => entry.join("=")),
];

/**
 * Replaces the launcher, which accepts no settings for the runtime, with Bun and these flags. The
 * node has the launcher's settings and `variables`, which no shell sees. Use this wrapper last.
 */
const withRuntime = (
  flags: readonly string[],
  variables: Readonly<Record<string, string>> = {},
): readonly string[] => {
  const command = [...env(variables), process.execPath, "--no-env-file", ...flags, SOURCE_ENTRY];
  const script = `exec "\${@:1:${command.length}}" "\${@:${command.length + 2}}"`;
  return [...bash(script), ...command];
};

/** Sets variables that the launcher would remove or be affected by. Use this wrapper last. */
export const withVariables = (variables: Readonly<Record<string, string>>): readonly string[] =>
  EXECUTABLE === LAUNCHER ? withRuntime([], variables) : env(variables);

/** Loads `file` into the node before it starts. Such a node always runs from source. */
export const preloading = (
  file: string,
  variables: Readonly<Record<string, string>> = {},
): readonly string[] => withRuntime(["--preload", file], variables);

/** Injects `fault` when the node receives SIGUSR2. */
export const faulty = (
  fault: "sync" | "slow-sync" | "hung-sync" | "partition" | "assertion" | "memory" | "state",
): readonly string[] =>
  preloading(join(projectRoot, "test/program/process/faulty-node.ts"), { INJECTED_FAULT: fault });
