/**
 * A node in which something breaks once SIGUSR2 comes: by the first argument every data sync of the
 * log, an assumption about the state that committed entries make, the value of a key in memory, or
 * the next value that is written.
 */

import { assert } from "../../src/base/assert";
import { main } from "../../src/main";
import { keyOfText } from "../../src/model/key";
import { DataDirectory } from "../../src/platform/files";
import { KvProjection } from "../../src/store/kv/kv-projection";
import { KvState } from "../../src/store/kv/kv-state";
import { memoryOf } from "../store/kv/memory-of";

/** The key whose value changes in memory. */
const SPOILED_KEY = "spoiled";

const [fault, ...args] = process.argv.slice(2);
let isFailing = false;
let present: KvProjection | null = null;
process.on("SIGUSR2", () => {
  isFailing = true;
  if (fault !== "memory" || present === null) return;
  const memory = memoryOf(present, keyOfText(SPOILED_KEY));
  assert(memory !== null, "the key was set");
  memory.bytes[memory.start] = (memory.bytes[memory.start] ?? 0) ^ 1;
});

const { open } = DataDirectory.prototype;
DataDirectory.prototype.open = function failing(name, options) {
  const file = open.call(this, name, options);
  // Other files are synced too, and a failure of theirs would hide one that the log overlooks.
  if (fault !== "sync" || !name.startsWith("log-")) return file;
  const startDataSync = file.startDataSync.bind(file);
  file.startDataSync = (done) =>
    startDataSync((error) => done(isFailing ? new Error("EIO: i/o error") : error));
  return file;
};

const { apply } = KvProjection.prototype;
KvProjection.prototype.apply = function failing(entry) {
  assert(!isFailing || fault !== "assertion", "a broken assumption");
  present = this;
  return apply.call(this, entry);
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

process.exitCode = await main(args);
