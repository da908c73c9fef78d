/**
 * Fails each disk operation of each task of the store, once with an I/O error and once with a full
 * disk. No failure may misuse a file, escape untyped or damage the directory. The order of the
 * operations and the outcome of each failure are compared with `traces/`. To regenerate the traces,
 * run this file with `UPDATE_TRACES=1` and review the diff.
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { FatalError, StartupError } from "../../src/model/errors";
import { logIndex, nodeId, term } from "../../src/model/types";
import type { DiskFault } from "../../src/simulation/disk/disk";
import { hasNodeData, whileLocked } from "../../src/store/directory/open-store";
import { RevisionTimesFile } from "../../src/store/directory/revision-times-file";
import { finishSettingAside, setAside } from "../../src/store/directory/set-aside";
import { type File, type FileSystem, NoSpaceError } from "../../src/store/ports";
import { expectGoldenTrace } from "../support/golden-trace";
import { foldOf, SnapshotRig, snapshotOf } from "./snapshots/snapshot-rig";
import { tinyLimits } from "./store-rig";

/** Tracks open files, and reports a file that is closed twice or used after it was closed. */
class TrackingRig extends SnapshotRig {
  readonly openFiles = new Set<File>();
  readonly misuses: string[] = [];
  isOpen = false;

  constructor() {
    super({ limits: { ...tinyLimits, snapshotBlockBytes: 2000, compressesSnapshots: false } });
    const mount = this.disk.mount.bind(this.disk);
    this.disk.mount = (clock) => {
      const files = mount(clock);
      const open = files.open.bind(files);
      files.open = (name, options) => this.#track(name, open(name, options));
      return files;
    };
  }

  get files(): FileSystem {
    return this.disk.mount(this.clock);
  }

  override open() {
    const opened = super.open();
    this.isOpen = true;
    return opened;
  }

  override close(): void {
    this.isOpen = false;
    super.close();
  }

  kill(): void {
    this.disk.kill();
    this.isOpen = false;
    this.openFiles.clear();
  }

  #track(name: string, file: File): File {
    let syncCount = 0;
    const { startDataSync } = file;
    file.startDataSync = (done) => {
      startDataSync.call(file, (error) => {
        syncCount--;
        done(error);
      });
      syncCount++;
    };
    for (const method of ["read", "write", "dataSync", "startDataSync", "close"]) {
      const original = file[method];
      file[method] = (...args: unknown[]) => {
        if (!this.openFiles.has(file)) this.misuses.push(`${method} of the closed file ${name}`);
        // The reserve is closed at once to free its space, and so is every file after a failure.
        const mustWait = !name.startsWith("reserve") && this.fatal.length === 0;
        const isEarly = method === "close" && syncCount > 0 && mustWait;
        if (isEarly) this.misuses.push(`${name} closed during a sync`);
        if (method === "close") this.openFiles.delete(file);
        return original.apply(file, args);
      };
    }
    this.openFiles.add(file);
    return file;
  }
}

type Step = (rig: TrackingRig) => unknown;
const open: Step = (rig) => rig.open();
const close: Step = (rig) => rig.close();
const kill: Step = (rig) => rig.kill();
const append: Step = (rig) => rig.append(12);
const snapshot: Step = (rig) => rig.takeSnapshot();
const markCorrupt: Step = (rig) =>
  rig.opened.snapshots.markCorrupt({ upTo: logIndex(12), reason: "a test" });
const markOnFullDisk: Step = (rig) => {
  rig.disk.capacityBytes = 0;
  try {
    markCorrupt(rig);
  } finally {
    rig.disk.capacityBytes = Number.POSITIVE_INFINITY;
  }
};
const damageSnapshot: Step = (rig) => rig.disk.flipBit(rig.names.at(-1), 40);
const setDataAside: Step = ({ files }) => whileLocked(files, () => setAside(files));

const vote: Step = ({ clock, opened }) => {
  opened.store.persistHardState({ term: term(1), votedFor: nodeId(2) }, () => {});
  clock.run();
};

/** Does what a node does once a second. */
const checkDisk: Step = ({ clock, opened: { store } }) => {
  store.rewriteDurableMark();
  if (!store.hasFreeSpace) store.restoreReserve();
  clock.run();
};

const spendReserve: Step = (rig) => {
  const faults = [{ kind: "noSpace", bytesTaken: 0 }];
  rig.disk.onOperation = () => faults.pop() ?? null;
  append(rig);
};

const received = snapshotOf(foldOf(30));
const install: Step = ({ clock, opened: { snapshots, store } }) => {
  const receiving = snapshots.receive(received.info);
  try {
    let isDurable = false;
    receiving.write(0, received.bytes);
    receiving.sync((result) => {
      isDurable = result;
    });
    clock.run();
    if (!isDurable || !store.prepareReset()) throw new NoSpaceError();
    while (receiving.loadSlice() === null);
    const { lastIndex, lastTerm } = receiving.publish();
    store.reset({ index: lastIndex, term: lastTerm });
    clock.run();
  } finally {
    receiving.abandon();
  }
};

const writeSnapshot: Step = ({ clock, opened: { projection, snapshots, store } }) => {
  const configuration = { index: 0, configuration: { voters: [], learners: [], removed: [] } };
  const writing = snapshots.write(projection.openView(), { configuration });
  try {
    let isDurable = false;
    while (!writing.writeSlice());
    writing.sync((result) => {
      isDurable = result;
    });
    clock.run();
    if (!isDurable) throw new NoSpaceError();
    writing.publish();
    store.truncatePrefix(snapshots.published[1]?.lastIndex ?? logIndex(0));
  } finally {
    writing.abandon();
  }
};

const twoSnapshots = [open, append, snapshot, append, snapshot, append];
/** The last step of each task is traced. The others prepare it. */
const TASKS: Record<string, readonly Step[]> = {
  "first start": [open],
  "first append": [open, append],
  append: [open, append, append],
  "append to a new segment": [open, append, (rig) => rig.opened.store.roll(), append],
  "append without a reserve": [open, spendReserve, append],
  vote: [open, append, vote],
  "disk check": [open, append, checkDisk],
  "disk check without a reserve": [open, spendReserve, checkDisk],
  snapshot: [...twoSnapshots, writeSnapshot],
  "installation of a snapshot": [open, append, snapshot, install],
  "marking the state as corrupt": [open, append, markCorrupt],
  "marking the state on a full disk": [open, append, markOnFullDisk],
  stop: [open, append, close],
  "start after a stop": [...twoSnapshots, close, open],
  "start after a crash": [open, append, kill, open],
  "start without a reserve": [open, spendReserve, close, open],
  "start with a corrupt snapshot": [...twoSnapshots, close, damageSnapshot, open],
  "start with a state marked as corrupt": [open, append, snapshot, markCorrupt, close, open],
  "start with an empty corruption marker": [...twoSnapshots, markOnFullDisk, kill, open],
  "setting the data aside": [open, append, close, setDataAside, open, append, close, setDataAside],
};

/** Runs a task, with `fault` at its operation number `faultAt`. */
function perform(steps: readonly Step[], faultAt = -1, fault?: DiskFault) {
  const rig = new TrackingRig();
  for (const step of steps.slice(0, -1)) step(rig);
  const operations: string[] = [];
  rig.disk.onOperation = ({ kind, name }) => {
    // A failed read is the same as a damaged file, which has tests of its own.
    if (kind === "read") return null;
    const operation = `${kind} ${name.replace(/\b0+\B|\.balsa/g, "")}`;
    return operations.push(operation) - 1 === faultAt ? fault : null;
  };
  const errors = new Set<unknown>();
  try {
    steps.at(-1)?.(rig);
  } catch (error) {
    errors.add(error);
  }
  rig.disk.onOperation = () => null;
  const isFatal = rig.fatal.length > 0;
  const words = [...(isFatal ? rig.fatal : errors)].map((error) => {
    if (error instanceof NoSpaceError) return "refused";
    if (error instanceof FatalError || error instanceof StartupError) return error.code;
    throw error;
  });
  if (rig.isOpen && !isFatal && !rig.opened.store.hasFreeSpace) words.push("on reserve");
  if (rig.isOpen && !isFatal && rig.opened.store.isFull) words.push("stalled");
  const hasFailed = isFatal || errors.size > 0;
  return { rig, operations, hasFailed, outcome: words.join(", ") || "ok" };
}

/**
 * Checks that the store stops, and starts again with every entry that was durable. Returns the
 * number of files that it left open.
 */
function expectRecovery({ hasFailed, rig }: ReturnType<typeof perform>): number {
  const wasOpen = rig.isOpen;
  if (rig.isOpen && rig.fatal.length === 0) {
    checkDisk(rig);
    checkDisk(rig);
    const { durableIndex, hasFreeSpace, isFull, lastIndex } = rig.opened.store;
    expect([durableIndex, hasFreeSpace, isFull]).toEqual([lastIndex, true, false]);
  }
  if (rig.isOpen) rig.close();
  expect(rig.misuses).toEqual([]);
  // A running node that has failed exits, which closes its files. A failed start must close them.
  const leaked = hasFailed && wasOpen ? 0 : rig.openFiles.size;
  const { files } = rig;
  const hasData = whileLocked(files, () => {
    finishSettingAside(files);
    return hasNodeData(files);
  });
  const { recovered, store } = rig.open();
  const isComplete = store.lastIndex >= rig.durableIndex || recovered.lostUpTo !== null;
  expect(isComplete || !hasData).toBe(true);
  expect(rig.disk.list().filter((name) => name.endsWith(".tmp"))).toEqual([]);
  return leaked;
}

test.each(Object.keys(TASKS))("%s survives the failure of any operation", async (task) => {
  const steps = TASKS[task];
  const clean = perform(steps);
  expect(clean.hasFailed).toBe(false);
  const files = clean.rig.disk.list().join("\n");
  expect(expectRecovery(clean)).toBe(0);
  const rows = clean.operations.map((operation, at) => {
    const outcomes = [{ kind: "ioError" }, { kind: "noSpace", bytesTaken: 3 }].map((fault) => {
      // A real directory sync never throws `NoSpaceError`.
      if (fault.kind === "noSpace" && operation.startsWith("syncDirectory")) return "-";
      const run = perform(steps, at, fault);
      const leaked = expectRecovery(run);
      return leaked === 0 ? run.outcome : `${run.outcome}, ${leaked} left open`;
    });
    return [operation, ...outcomes];
  });
  const table = [["operation", "I/O error", "full disk"], ...rows]
    .map(([operation, failed, full]) => `${operation.padEnd(40)}${failed.padEnd(18)}${full}`)
    .join("\n");
  const path = join(import.meta.dir, "traces", `${task.replaceAll(" ", "-")}.txt`);
  await expectGoldenTrace(path, `${table}\n\nfiles afterward\n${files}\n`);
});

test("a start closes the segments that an interrupted installation left behind", () => {
  const steps = TASKS["installation of a snapshot"];
  const removal = perform(steps).operations.findIndex((name) => name.startsWith("remove log"));
  const { rig } = perform(steps, removal, { kind: "ioError" });
  const countSegments = () => rig.disk.list().filter((name) => name.startsWith("log")).length;
  rig.kill();
  expect(countSegments()).toBeGreaterThan(1);
  rig.open();
  rig.close();
  expect([countSegments(), rig.openFiles.size]).toEqual([1, 0]);
});

test("the file of revision times is closed after each use, and a leftover is replaced", () => {
  const rig = new TrackingRig();
  const file = new RevisionTimesFile(rig.files);
  const spans = [1, 2, 3].map((at) => ({ first: at, last: at, clusterMs: at, wallMs: at }));
  file.update(spans, 0);
  rig.files.rename("revision-times", "revision-times.tmp");
  file.replace(spans.slice(0, 1));
  expect(file.read()).toEqual(spans.slice(0, 1));
  // Reading stops at a span that does not follow the one before it.
  file.update([spans[0], spans[1], spans[1], spans[2]], 1);
  expect(file.read()).toEqual(spans.slice(0, 2));
  expect([rig.openFiles.size, rig.misuses]).toEqual([0, []]);
});
