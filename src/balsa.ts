#!/usr/bin/env bun
/** The entry point of the `balsa` executable, which is both the server and the CLI. */
import { join } from "node:path";
import { findBundle } from "./program/process/bundle";

// Only this file can await at the top level, which keeps the process alive: the bundle is CommonJS.
const bundle = findBundle(join(import.meta.dir, ".."));
const { start }: typeof import("./program/start") =
  bundle === null ? await import("./program/start") : require(bundle);
process.exitCode = await start(process.argv.slice(2));
