/** Flushes a file through the worker that macOS needs, and then fails like a node. */
import { assert } from "../../../src/base/assert";
import { DriveCache } from "../../../src/platform/drive-cache";
import { exitWith } from "../../../src/program/process/exit";

/** A command of `fcntl` that succeeds on every platform. */
const F_GETFD = 1;

function onFlushed(error: Error | null): void {
  assert(false, error?.message ?? "planted");
}

process.on("uncaughtException", exitWith);
new DriveCache(F_GETFD).startFlush(2, onFlushed);
