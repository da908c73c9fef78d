#!/usr/bin/env bun
/** The entry point of the `balsa` executable, which is both the server and the CLI. */
import { readInheritance } from "./program/process/inheritance";
import { listenForStop } from "./program/process/stop-signals";

const args = process.argv.slice(2);
// Handle stop signals before the slow imports, so that a node can always exit cleanly.
if (args[0] === "serve" || args[0] === "restore") listenForStop();
const inheritance = readInheritance();
const { runBalsa } = await import("./program/balsa-program");
process.exitCode = await runBalsa(args, inheritance);
