/**
 * Wrapper commands for a node. `$1` is Bun, `$2` is the program, and the rest are its arguments.
 */
import { join } from "node:path";
import { projectRoot } from "../../architecture/source";

export const bash = (script: string): readonly string[] => ["bash", "-c", script, "bash"];

/** Injects `fault` when the node receives SIGUSR2. */
export const faulty = (
  fault: "sync" | "slow-sync" | "hung-sync" | "partition" | "assertion" | "memory" | "state",
): readonly string[] =>
  bash(`exec "$1" ${join(projectRoot, "test/program/process/faulty-node.ts")} ${fault} "\${@:3}"`);
