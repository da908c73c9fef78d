/**
 * Carries out what the compaction chart asks for: a cut of the state, written slice by slice while
 * the node serves on, published once it and the log it stands for are durable.
 */

import { compactionMachine } from "../../machines/snapshots/compaction.machine";
import {
  type CompactionEffect,
  type CompactionOutcome,
  isDue,
  type TakenSnapshot,
} from "../../machines/snapshots/compaction-setup";
import { noLeader, outOfSpace, type RequestError, shuttingDown } from "../../model/errors";
import {
  type ConfigurationEntry,
  type LogIndex,
  logIndex,
  type SnapshotInfo,
} from "../../model/types";
import type { KvProjection } from "../../store/kv/kv-projection";
import { type LogStore, NoSpaceError } from "../../store/ports";
import type { SnapshotStore, SnapshotWriting } from "../../store/snapshots/snapshot-files";
import type { Clock } from "../clock";
import type { Logger } from "../logger";
import { hostMachine, type MachineHost } from "../machine-host";
import type { MachineWatch } from "../machine-watch";
import type { Module } from "../module";
import { BREATH_MS, SLICES_PER_TURN_MAX, TURN_MS_MAX, WritingPace } from "./writing-pace";

export const defaultSnapshotLimits = {
  /**
   * A snapshot is due once the log has grown by a KiB for each of `--snapshot-entries`, but within
   * these bounds, and a part of the last snapshot besides: `dueBytes`. A directory stays below
   *
   *     4 · live data + 3 · that growth + 16 MiB of reserve + 10 MiB
   *
   * which is two segments beside the live data at the lower bound. That is so as long as the data
   * neither shrinks nor compresses worse than it did, and while a snapshot is synced no more is
   * logged than 3 MiB and a seventh of it: three times what is more comes on top. (Of the four only
   * 3.75 are reckoned with, and of the 10 MiB segments round up by two at most. That leaves each of
   * three syncs 2.7 MiB and a twelfth, beside the quarter that `writingBytes` leaves it.) Live data
   * is keys and values, or a snapshot's file where that is longer: it holds the remembered answers
   * too. A snapshot on its way to a peer, or from one, is extra. Units: bytes.
   */
  snapshotLogBytesMin: 2 * 1024 * 1024,
  snapshotLogBytesMax: 64 * 1024 * 1024,
};
export type SnapshotLimits = Readonly<typeof defaultSnapshotLimits>;

/** When a node takes snapshots, beside those that somebody asks for. */
export interface CompactionSettings {
  readonly snapshotIntervalMs: number;
  readonly snapshotEntries: number;
}

export interface SnapshotterOptions {
  readonly clock: Clock;
  readonly limits: SnapshotLimits;
  readonly log: LogStore;
  readonly logger: Logger;
  readonly projection: KvProjection;
  readonly snapshots: SnapshotStore;
  readonly settings: CompactionSettings;
  readonly watch: MachineWatch | null;
  /** This node's place among its cluster's nodes. */
  readonly phase: { readonly rank: number; readonly of: number };
  /** What the log held behind the newest snapshot when the node started. */
  readonly recoveredLogBytes: number;
  /** The configuration in force at an applied entry. */
  configurationAt(index: LogIndex): ConfigurationEntry;
  /** A snapshot is durable; the log up to and with `baseIndex` is not needed any more. */
  onPublished(snapshot: SnapshotInfo, baseIndex: LogIndex): void;
}

/** The newest snapshot, or why there is none. */
export type SnapshotEnd = SnapshotInfo | RequestError;

/** What an entry is taken for. Units: bytes. */
const USUAL_ENTRY_BYTES = 1024;
/** The shortest and the longest wait until the chart hears of applied entries. Units: ms. */
const TELL_MS = 10;
const TELL_MS_MAX = 100;

/** What the chart needs to know of a snapshot of `state`. */
const takenOf = ({ byteLength, lastIndex }: SnapshotInfo, state: StateSize): TakenSnapshot => ({
  index: lastIndex,
  bytes: byteLength,
  parts: state.size + state.answerCount,
  stateBytes: state.byteLength,
});
type StateSize = Pick<KvProjection, "answerCount" | "byteLength" | "size">;

interface Writing {
  /** The last entry that it stands for. */
  readonly lastIndex: LogIndex;
  readonly state: StateSize;
  readonly file: SnapshotWriting;
  readonly startedMs: number;
  readonly pace: WritingPace;
}

export class Snapshotter implements Module {
  readonly #options: SnapshotterOptions;
  #machine: MachineHost<typeof compactionMachine> | null = null;
  #writing: Writing | null = null;
  #isStopped = false;
  /** Whether the chart will soon hear of all that is applied until then. */
  #isReportDue = false;
  #askers: ((end: SnapshotEnd) => void)[] = [];
  /** Asked while one was being written: theirs must hold what was applied before they asked. */
  #nextAskers: ((end: SnapshotEnd) => void)[] = [];

  constructor(options: SnapshotterOptions) {
    this.#options = options;
  }

  /** Bytes of log between two snapshots at least: a KiB an entry, within the limits. */
  get #logBytesMin(): number {
    const { limits, settings } = this.#options;
    const usual = settings.snapshotEntries * USUAL_ENTRY_BYTES;
    return Math.min(Math.max(usual, limits.snapshotLogBytesMin), limits.snapshotLogBytesMax);
  }

  /** To be called before anything is applied: the state is still that of the newest snapshot. */
  start(): void {
    const { clock, phase, projection, recoveredLogBytes, settings, snapshots, watch } =
      this.#options;
    const [newest] = snapshots.published;
    this.#machine = hostMachine(compactionMachine, {
      id: "compaction",
      input: {
        phase,
        snapshotEntries: settings.snapshotEntries,
        snapshotBytesMin: this.#logBytesMin,
        intervalMs: settings.snapshotIntervalMs,
        lastSnapshot: newest ? takenOf(newest, projection) : null,
        recoveredLogBytes,
      },
      clock,
      perform: (effect) => this.#perform(effect),
      watch: (snapshot, cause) => watch?.compaction(snapshot, cause),
    });
  }

  /** The store is about to close: a snapshot that is not published yet is never missed. */
  stop(): void {
    this.#isStopped = true;
    this.#machine?.stop();
    this.#machine = null;
    this.#abandon();
    const askers = [...this.#askers, ...this.#nextAskers];
    this.#askers = [];
    this.#nextAskers = [];
    for (const settle of askers) settle(shuttingDown());
  }

  /** Called for every batch: the chart hears of many at once, a little later. */
  onApplied(): void {
    if (this.#isReportDue) return;
    this.#isReportDue = true;
    this.#tellWithin(TELL_MS_MAX);
  }

  /** Waits while no snapshot is due, because a step of the chart costs as much as a write. */
  #tellWithin(leftMs: number): void {
    const { clock, log, projection } = this.#options;
    clock.setTimeout(() => {
      const chart = this.#machine?.snapshot();
      const news = { appliedIndex: projection.appliedIndex, logBytes: log.bytesWritten };
      const staysIdle = chart?.value === "idle" && !isDue({ ...chart.context, ...news });
      this.#isReportDue = staysIdle && leftMs > TELL_MS;
      if (this.#isReportDue) this.#tellWithin(leftMs - TELL_MS);
      else this.#tellApplied();
    }, TELL_MS);
  }

  #tellApplied(): void {
    const { log, projection } = this.#options;
    const { bytesWritten: logBytes, lastIndex: logIndex } = log;
    const { appliedIndex } = projection;
    this.#machine?.send({ type: "applied", appliedIndex, logBytes, logIndex });
  }

  /** The leader's snapshot was installed, which is newer than this node's. */
  onInstalled(info: SnapshotInfo, state: StateSize): void {
    this.#machine?.send({ type: "snapshot.installed", snapshot: takenOf(info, state) });
  }

  /** Has a snapshot taken; `settle` is called once, unless the node stops before. */
  request(settle: (end: SnapshotEnd) => void): void {
    if (this.#writing) {
      this.#nextAskers.push(settle);
      return;
    }
    this.#askers.push(settle);
    this.#requestNow();
  }

  /** A client's snapshot must hold all that was applied before it was asked for. */
  #requestNow(): void {
    this.#tellApplied();
    this.#machine?.send({ type: "snapshot.requested" });
  }

  #perform(effect: CompactionEffect): void {
    if (this.#isStopped) return;
    switch (effect.type) {
      case "rollLog":
        this.#options.log.roll();
        break;
      case "beginSnapshot":
        this.#begin(effect);
        break;
      case "writeSnapshot":
        this.#writeSliceSoon();
        break;
      case "syncSnapshot":
        this.#sync();
        break;
      case "publishSnapshot":
        this.#publish();
        break;
      case "abandonSnapshot":
        this.#abandon();
        break;
      case "finished":
        this.#settle(effect.outcome);
        break;
    }
  }

  #begin({ last, logBytesMax }: Extract<CompactionEffect, { type: "beginSnapshot" }>): void {
    const { clock, configurationAt, log, projection, snapshots } = this.#options;
    const { answerCount, appliedIndex: lastIndex, byteLength, size } = projection;
    const file = snapshots.write(projection.cut(), { configuration: configurationAt(lastIndex) });
    // How well the data since then compresses is unknown.
    const fileBytes = last.bytes + Math.max(0, byteLength - last.stateBytes);
    const pace = new WritingPace({ log, logBytesMax, file, fileBytes });
    const state = { answerCount, byteLength, size };
    this.#writing = { lastIndex, state, file, pace, startedMs: clock.nowMs() };
  }

  /** What was abandoned meanwhile has no slice in the one that was begun since. */
  #writeSliceSoon(): void {
    const { clock } = this.#options;
    const writing = this.#writing;
    const write = () => writing === this.#writing && this.#writeSlices();
    if (writing?.pace.isBehind) clock.defer(write);
    else clock.setTimeout(write, BREATH_MS);
  }

  #writeSlices(): void {
    const writing = this.#writing;
    if (!writing) return;
    const { clock } = this.#options;
    const { file, pace } = writing;
    const endMs = clock.nowMs() + TURN_MS_MAX;
    try {
      let isWhole = false;
      for (let slices = 0; !isWhole && slices < SLICES_PER_TURN_MAX; slices++) {
        isWhole = file.writeSlice();
        if (!pace.isBehind || clock.nowMs() >= endMs) break;
      }
      if (isWhole) this.#machine?.send({ type: "snapshot.written" });
      else this.#writeSliceSoon();
    } catch (error) {
      if (!(error instanceof NoSpaceError)) throw error;
      this.#machine?.send({ type: "room.lacking" });
    }
  }

  #sync(): void {
    const writing = this.#writing;
    writing?.file.sync((isDurable) => {
      if (writing !== this.#writing) return;
      if (isDurable) this.#awaitLog(writing);
      else this.#machine?.send({ type: "room.lacking" });
    });
  }

  /** A node's snapshot is never ahead of its durable log, so that the two always connect. */
  #awaitLog(writing: Writing): void {
    if (writing !== this.#writing) return;
    const { clock, log } = this.#options;
    if (writing.lastIndex <= log.durableIndex) this.#machine?.send({ type: "snapshot.synced" });
    else clock.setTimeout(() => this.#awaitLog(writing), BREATH_MS);
  }

  #publish(): void {
    const { clock, logger, onPublished, snapshots } = this.#options;
    const writing = this.#writing;
    if (!writing) return;
    const info = writing.file.publish();
    this.#writing = null;
    const snapshot = takenOf(info, writing.state);
    this.#machine?.send({ type: "snapshot.published", snapshot });
    // The older of the two that are kept must be able to stand in for the newest, with the log.
    const baseIndex = snapshots.published[1]?.lastIndex ?? logIndex(0);
    onPublished(info, baseIndex);
    const { bytes, index } = snapshot;
    const ms = Math.round(clock.nowMs() - writing.startedMs);
    logger("info", "snapshot taken", { index, bytes, ms, logFrom: baseIndex + 1 });
    // The next one may begin at once, and turns the log where it ends now.
    this.onApplied();
    this.#machine?.send({ type: "log.cut" });
  }

  #settle(outcome: CompactionOutcome): void {
    const end = this.#endOf(outcome);
    const askers = this.#askers;
    this.#askers = this.#nextAskers;
    this.#nextAskers = [];
    for (const settle of askers) settle(end);
    if (this.#askers.length > 0) this.#requestNow();
  }

  #endOf(outcome: CompactionOutcome): SnapshotEnd {
    if (outcome === "noRoom") return outOfSpace("the disk of this node has no room for a snapshot");
    const [newest] = this.#options.snapshots.published;
    return newest ?? noLeader("nothing is committed yet that a snapshot could hold");
  }

  #abandon(): void {
    this.#writing?.file.abandon();
    this.#writing = null;
  }
}
