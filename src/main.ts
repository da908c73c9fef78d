#!/usr/bin/env bun
/** Starts a node without the CLI. */
import { runNode } from "./program/node/run-node";

process.exitCode = await runNode(process.argv.slice(2));
