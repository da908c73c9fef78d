/** What disks and operators do to the directory of a stopped node, and what a start decides. */
import { encodeEntry } from "../../../src/codec/entries";
import { FatalError } from "../../../src/model/errors";
import { HardStateFile, readHardState } from "../../../src/store/directory/hard-state";
import { openStore } from "../../../src/store/directory/open-store";
import { FakeClock } from "../../support/fake-clock";
import { CopiedFiles } from "./copied-files";
import { damageFile } from "./disk-damage";

/** Opens a copy of the directory. Returns the store, or the error with which it was refused. */
export function start(directory, nodeId) {
  const disk = directory.toDisk();
  const clock = new FakeClock();
  const limits = { reserveBytes: 0, preallocateBytes: 512, segmentBytesMax: 2048 };
  try {
    const opened = openStore(disk.mount(clock), { nodeId, limits, onDurable() {}, onFatal() {} });
    return { ...opened, clock, disk, refusal: null };
  } catch (error) {
    if (!(error instanceof FatalError)) throw error;
    return { disk, refusal: error };
  }
}

/** The node runs without some log files, and some of them are then put back. */
function returnFiles(directory, { below, pick }, nodeId) {
  const before = directory.clone();
  const logs = directory.named("log-");
  const missing = pick([logs, logs.slice(below(logs.length)), logs.filter(() => below(2))]);
  for (const name of missing) directory.files.delete(name);
  const { clock, disk, recovered, refusal, store } = start(directory, nodeId);
  if (refusal !== null) return `lost ${missing}`;
  const batches = pick([0, 0, 1, 60]);
  for (let left = batches; left > 0; left--) {
    const position = { index: store.lastIndex + 1, term: recovered.hardState.term, timeMs: 0 };
    store.append([encodeEntry({ kind: "noop" }, position)], { generation: 0, commitIndex: 0 });
    clock.run();
  }
  directory.files = CopiedFiles.of(disk).files;
  const returned = pick([missing, missing.filter(() => below(2))]);
  for (const name of returned) directory.files.set(name, before.files.get(name));
  return `wrote ${batches} batches without ${missing}, and returned ${returned}`;
}

/** The durable mark in the hard state is synced only occasionally. */
function forgetMark(directory) {
  const disk = directory.toDisk();
  const { slot } = readHardState(directory);
  HardStateFile.create(disk.mount(new FakeClock()), { ...slot, mark: { batch: 0, index: 0 } });
  directory.files = CopiedFiles.of(disk).files;
  return "forgot the mark";
}

/** Returns a changed copy of an intact directory, and a description of the changes. */
export function afterMishaps(intact, random, nodeId) {
  const { below, pick } = random;
  const directory = intact.clone();
  const done = [];
  if (below(3) === 0) done.push(returnFiles(directory, random, nodeId));
  if (below(3) === 0) done.push(forgetMark(directory));
  for (let left = pick([0, 1, 1, 2]); left > 0; left--) done.push(damageFile(directory, random));
  return { directory: CopiedFiles.of(directory.toDisk()), description: done.join("; ") };
}
