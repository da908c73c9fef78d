/**
 * A log on a simulated disk, with a model of everything that it reported as durable. Snapshots are
 * simulated by their last index and term.
 */
import { expect } from "bun:test";
import { encodeEntry } from "../../../src/codec/entries";
import type { FatalError } from "../../../src/model/errors";
import { type EntryDraft, type LogEntry, logIndex, term } from "../../../src/model/types";
import { HardStateFile } from "../../../src/store/directory/hard-state";
import { Reserve } from "../../../src/store/directory/reserve";
import { defaultStoreLimits, type StoreLimits } from "../../../src/store/limits";
import {
  type RecoveredLog,
  recoverLog,
  requiredSnapshotIndex,
} from "../../../src/store/log/log-recovery";
import type { SnapshotEnd } from "../../../src/store/log/replayed-log";
import { SegmentedLog } from "../../../src/store/log/segmented-log";
import type { FileSystem } from "../../../src/store/ports";
import { FakeClock } from "../../support/fake-clock";
import { CrashRig } from "../crash-rig";
import { tinyLimits } from "../store-rig";

/** An entry in the model. If a snapshot covers it, only its term is known. */
interface Known {
  readonly content: string | null;
  readonly term: number;
}
/** The log from entry 1 on. */
type ModelLog = readonly Known[];

interface Change {
  /** The possible logs after the change has partly reached the disk. */
  readonly parts: () => readonly ModelLog[];
  readonly whole: ModelLog;
  readonly generation: number;
}

export class CutLogRig extends CrashRig {
  clock = new FakeClock();
  fatal: FatalError[] = [];
  /** At most two durable snapshots, oldest first. */
  snapshots: SnapshotEnd[] = [];
  readonly #limits: StoreLimits;
  #store: SegmentedLog | null = null;
  #log: ModelLog = [];
  /** The log at the last change known durable, then every change since. */
  #durable: ModelLog = [];
  #changes: Change[] = [];
  #generation = 0;
  #versions = 0;
  #term = 1;

  constructor(limits: Partial<StoreLimits> = {}) {
    super();
    this.#limits = { ...defaultStoreLimits, ...tinyLimits, preallocateBytes: 256, ...limits };
    HardStateFile.create(this.disk.mount(this.clock));
  }

  get store(): SegmentedLog {
    return this.#store ?? expect.unreachable();
  }
  get snapshot(): SnapshotEnd | null {
    return this.snapshots.at(-1) ?? null;
  }
  get segmentNames(): readonly string[] {
    return this.disk.list().filter((name) => name.startsWith("log-"));
  }
  /** Nothing up to here is ever replaced. */
  get committed(): number {
    return this.snapshot?.lastIndex ?? 0;
  }

  /** Recovers the log and checks it against the model. */
  open(): RecoveredLog {
    const found = this.openDamaged();
    this.#expectPromised(found);
    this.#durable = this.#log;
    this.#changes = [];
    return found;
  }

  /** Recovers from a deliberately corrupted disk, without checking for lost entries. */
  openDamaged(mount = (fileSystem: FileSystem) => fileSystem): RecoveredLog {
    this.clock = new FakeClock();
    this.hasDied = false;
    const onFatal = (error: FatalError) => this.#store?.fail(error);
    const fileSystem = mount(this.disk.mount(this.clock));
    fileSystem.lock();
    const hardState = HardStateFile.open(fileSystem, onFatal);
    const reachesBackTo = requiredSnapshotIndex(fileSystem);
    expect(Number(reachesBackTo)).toBeLessThanOrEqual(this.snapshots[0]?.lastIndex ?? 0);
    const found = recoverLog(fileSystem, hardState.slot.mark, this.snapshot);
    const { ends, positions } = found.log;
    const mark = { batch: ends.lastBatch, index: ends.lastIndex };
    hardState.writeNow({ mark, lostUpTo: found.lostUpTo });
    const reserve = new Reserve(fileSystem, this.#limits.reserveBytes, onFatal);
    reserve.restoreNow();
    this.#store = new SegmentedLog({
      fileSystem,
      segments: found.segments,
      positions,
      ends,
      snapshotIndexes: () => this.snapshots.map(({ lastIndex }) => lastIndex).toReversed(),
      hardState,
      reserve,
      limits: this.#limits,
      onDurable: (lastIndex, generation) => this.#onDurable(lastIndex, generation),
      onSyncing: () => () => {},
      onFatal: (error) => this.fatal.push(error),
    });
    return found;
  }

  /** Recovers only the log, with the given snapshot. */
  recover(snapshot: SnapshotEnd | null): RecoveredLog {
    const fileSystem = this.disk.mount(this.clock);
    const hardState = HardStateFile.open(fileSystem, () => expect.unreachable());
    return recoverLog(fileSystem, hardState.slot.mark, snapshot);
  }

  /** The lowest index that a snapshot must reach. */
  get reachesBackTo(): number {
    return requiredSnapshotIndex(this.disk.mount(this.clock));
  }

  /** Ten entries a segment, 1…10, 11…20 and 21…30, all durable. */
  static threeSegments(): CutLogRig {
    const rig = new CutLogRig({ segmentBytesMax: 100_000 });
    rig.open();
    for (const roll of [false, true, true]) {
      if (roll) rig.store.roll();
      rig.append(10);
      rig.clock.run();
    }
    return rig;
  }

  append(count: number, options: { bytes?: number; first?: number } = {}): void {
    const first = options.first ?? this.store.lastIndex + 1;
    if (first <= this.store.lastIndex) {
      this.#generation++;
      this.#term++;
    }
    const entries = Array.from({ length: count }, (_, place) =>
      this.#entry(first + place, options.bytes ?? 40),
    );
    this.#append(entries, first);
  }

  appendDrafts(drafts: readonly EntryDraft[]): void {
    const first = this.store.lastIndex + 1;
    const entries = drafts.map((draft, at) =>
      encodeEntry(draft, { index: logIndex(first + at), term: term(this.#term), timeMs: 1 }),
    );
    this.#append(entries, first);
  }

  #append(entries: readonly LogEntry[], first: number): void {
    const whole = [...this.#log.slice(0, first - 1), ...entries.map(known)];
    const parts = () => entries.map((_, place) => whole.slice(0, first + place));
    const before = { log: this.#log, changes: this.#changes.slice() };
    this.#change({ parts, whole });
    const commitIndex = logIndex(this.committed);
    try {
      this.store.append(entries, { generation: this.#generation, commitIndex });
    } catch (error) {
      // If the process died during the append, the entries may still reach the disk.
      if (!this.hasDied) [this.#log, this.#changes] = [before.log, before.changes];
      throw error;
    }
  }

  /** Publishes a local snapshot, then cuts the log at the previous one. */
  compact(index: number): void {
    expect(index).toBeLessThanOrEqual(this.store.durableIndex);
    const before = this.snapshot;
    if (index <= (before?.lastIndex ?? 0)) return;
    const lastTerm = term(this.#log[index - 1]?.term ?? expect.unreachable());
    this.snapshots = [...this.snapshots, { lastIndex: logIndex(index), lastTerm }].slice(-2);
    if (before) this.store.truncatePrefix(before.lastIndex);
  }

  /** Installs a snapshot from another node and resets the log. */
  install(index: number): void {
    const lastTerm = term(++this.#term);
    const snapshot = { lastIndex: logIndex(index), lastTerm };
    this.snapshots = [snapshot];
    this.#change({ parts: () => [], whole: replacedBy(snapshot) });
    this.#generation++;
    this.store.reset({ index: snapshot.lastIndex, term: lastTerm });
    this.#durable = this.#log;
    this.#changes = [];
  }

  close(): void {
    let closed = false;
    this.store.close(() => {
      closed = true;
    });
    this.clock.run();
    expect(closed).toBe(true);
  }

  /** Compares the readable entries with the model's latest log. */
  expectReadable(): void {
    const { baseIndex, lastIndex } = this.store;
    if (lastIndex === baseIndex) return;
    const read = this.store.read(logIndex(baseIndex + 1), lastIndex, Number.POSITIVE_INFINITY);
    expect(read.map(known)).toEqual(this.#log.slice(baseIndex));
  }

  #entry(index: number, bytes: number): LogEntry {
    const command = new Uint8Array(Math.max(4, bytes)).fill(this.#versions % 251);
    new DataView(command.buffer).setUint32(0, ++this.#versions);
    const at = { index: logIndex(index), term: term(this.#term), timeMs: 1 };
    return encodeEntry({ kind: "command", command }, at);
  }

  #change(change: Pick<Change, "parts" | "whole">): void {
    this.#changes.push({ ...change, generation: this.#generation });
    this.#log = change.whole;
  }

  #onDurable(lastIndex: number, generation: number): void {
    const place = this.#changes.findLastIndex(
      (change) => change.generation === generation && change.whole.length === lastIndex,
    );
    // A sync of entries that a reset replaced must never be reported.
    expect(place).toBeGreaterThanOrEqual(0);
    this.#durable = this.#changes[place]?.whole ?? expect.unreachable();
    this.#changes = this.#changes.slice(place + 1);
  }

  /**
   * Checks that the log is a state from the model and has all durable entries after the snapshot.
   */
  #expectPromised({ lostUpTo, log }: RecoveredLog): void {
    const { store, snapshot } = this;
    expect(lostUpTo).toBe(null);
    expect(log.entries.length).toBe(store.lastIndex - store.baseIndex);
    expect(Number(store.baseIndex)).toBeLessThanOrEqual(snapshot?.lastIndex ?? 0);
    expect(Number(log.commitIndex)).toBeGreaterThanOrEqual(snapshot?.lastIndex ?? 0);
    expect(Number(log.commitIndex)).toBeLessThanOrEqual(store.lastIndex);
    expect(store.durableIndex).toBe(store.lastIndex);
    const read =
      store.lastIndex > store.baseIndex
        ? store.read(logIndex(store.baseIndex + 1), store.lastIndex, Number.POSITIVE_INFINITY)
        : [];
    const changed = this.#changes.flatMap(({ parts, whole }) => [...parts(), whole]);
    const possible = [this.#durable, ...changed].map((model) =>
      snapshot === null || continues(model, snapshot) ? model : replacedBy(snapshot),
    );
    const found = possible.find(
      (model) =>
        model.length === store.lastIndex &&
        (log.base.index === 0 || model[log.base.index - 1]?.term === log.base.term) &&
        read.every((entry) => sameEntry(entry, model[entry.index - 1])),
    );
    if (!found) throw new Error(`${store.baseIndex}…${store.lastIndex} is no log it has been`);
    this.#log = found;
  }
}

const known = ({ record, term }: LogEntry): Known => ({ content: String(Bun.hash(record)), term });

const sameEntry = (entry: LogEntry, model: Known | undefined): boolean =>
  model?.content === known(entry).content && model?.term === entry.term;

const continues = (log: ModelLog, { lastIndex, lastTerm }: SnapshotEnd): boolean =>
  log.length >= lastIndex && log[lastIndex - 1]?.term === lastTerm;

const replacedBy = ({ lastIndex, lastTerm }: SnapshotEnd): ModelLog =>
  Array.from({ length: lastIndex }, () => ({ content: null, term: lastTerm }));
