#!/usr/bin/env bun
/** The one program of the package: what runs a node, and what asks a cluster. */
import { readInheritance } from "./program/inheritance";
import { listenForStop } from "./program/stop-signals";

const args = process.argv.slice(2);
// A node is stopped in good order from its first moment on, and the rest takes a while to load.
if (args[0] === "serve" || args[0] === "restore") listenForStop();
const inheritance = readInheritance();
const { runBalsa } = await import("./program/balsa-program");
process.exitCode = await runBalsa(args, inheritance);
