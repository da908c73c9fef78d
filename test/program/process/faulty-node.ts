/**
 * Preloaded into a node to inject a fault on SIGUSR2. `INJECTED_FAULT` selects what fails: every
 * sync of the log, an invariant of the applied state, a value in memory, or the next value written.
 * With `slow-sync`, syncs of the log are slow until the next signal. With `hung-sync`, they hang.
 * With `partition`, nothing passes between the node and its peers until the next signal.
 */

import { assert } from "../../../src/base/assert";
import { textToKey } from "../../../src/model/key";
import { DataDirectory } from "../../../src/platform/files";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { KvState } from "../../../src/store/kv/kv-state";
import { memoryOf } from "../../store/kv/memory-of";
import { plainTcp } from "../../support/plain-tcp";

/** The key whose value changes in memory. */
const SPOILED_KEY = "spoiled";

const SLOW_SYNC_MS = 700;

const fault = process.env.INJECTED_FAULT;
let isFailing = false;
let present: KvProjection | null = null;
/** The syncs and the traffic that wait for the next signal. */
const held: (() => void)[] = [];
process.on("SIGUSR2", () => {
  isFailing = !["slow-sync", "hung-sync", "partition"].includes(fault) || !isFailing;
  for (const complete of held.splice(0)) complete();
  if (fault !== "memory" || present === null) return;
  const memory = memoryOf(present, textToKey(SPOILED_KEY));
  assert(memory !== null, "the key was set");
  memory.bytes[memory.start] = (memory.bytes[memory.start] ?? 0) ^ 1;
});

const { open } = DataDirectory.prototype;
DataDirectory.prototype.open = function failing(name, options) {
  const file = open.call(this, name, options);
  // Only the log's syncs fail, because a failure in another file would mask an ignored log error.
  if (!fault?.endsWith("sync") || !name.startsWith("log-")) return file;
  const startDataSync = file.startDataSync.bind(file);
  file.startDataSync = (done) =>
    startDataSync((error) => {
      if (!isFailing) done(error);
      else if (fault === "slow-sync") setTimeout(done, SLOW_SYNC_MS, error);
      else if (fault === "hung-sync") held.push(() => done(error));
      else done(new Error("EIO: i/o error"));
    });
  return file;
};

if (fault === "partition") {
  // The class of peer streams is private. A dial without an address returns one without a socket.
  const ignore = () => {};
  const handlers = { onOpen: ignore, onData: ignore, onDrain: ignore, onClose: ignore };
  const streams = Object.getPrototypeOf(plainTcp.dial("", handlers));
  for (const method of ["write", "received", "lost"]) {
    const original = streams[method];
    streams[method] = function holding(argument: Uint8Array | string) {
      if (!isFailing) return original.call(this, argument);
      const copy = typeof argument === "string" ? argument : Uint8Array.from(argument);
      held.push(() => original.call(this, copy));
      return copy.length;
    };
  }
}

const { apply } = KvProjection.prototype;
KvProjection.prototype.apply = function failing(entry, unitsMax) {
  assert(!isFailing || fault !== "assertion", "a broken assumption");
  present = this;
  return apply.call(this, entry, unitsMax);
};

const { put } = KvState.prototype;
KvState.prototype.put = function failing(id, item) {
  if (!isFailing || fault !== "state") return put.call(this, id, item);
  isFailing = false;
  const bytes = new TextEncoder().encode("wrong");
  return put.call(this, id, {
    ...item,
    value: { kind: "text", bytes, start: 0, end: bytes.length },
  });
};
