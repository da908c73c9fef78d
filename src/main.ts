#!/usr/bin/env bun
/** Starts a node. It listens for signals before it loads the rest, because that takes a while. */
import { listenForStop } from "./program/process/stop-signals";

/** Runs the node program with arguments that exclude the program name. Returns the exit code. */
export async function main(args: readonly string[]): Promise<number> {
  // An interrupted recovery must not exit with 0, which would report success.
  if (args[0] !== "recover") listenForStop();
  const { runNodeProgram } = await import("./program/node/node-program");
  return runNodeProgram(args);
}

if (import.meta.main) process.exitCode = await main(process.argv.slice(2));
