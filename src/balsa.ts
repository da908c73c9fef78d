#!/usr/bin/env bun
/** The entry point of the `balsa` executable, which is both the server and the CLI. */
import { readInheritance } from "./program/process/inheritance";
import { listenForStop } from "./program/process/stop-signals";

const args = process.argv.slice(2);
// Only a supervisor of `balsa dev` starts such a node, with an IPC channel.
const isDevNode = args[0] === "dev-node" && process.send !== undefined;
// Handle stop signals before the slow imports, so that a node can always exit cleanly.
if (isDevNode || args[0] === "serve" || args[0] === "restore") listenForStop();
if (isDevNode) {
  const { runDevNode } = await import("./program/dev/dev-node");
  process.exitCode = await runDevNode(args.slice(1));
} else {
  const inheritance = readInheritance();
  const { runBalsa } = await import("./program/balsa-program");
  process.exitCode = await runBalsa(args, inheritance);
}
