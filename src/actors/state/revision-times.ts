/**
 * Remembers when revisions were written: in approximate wall time for the history of a key, and in
 * cluster time for the compaction of old history.
 *
 * Entries carry only the cluster time, which stands still while there is no leader. Each node
 * therefore converts it when it applies an entry. The revisions of one second share a *span*:
 *
 *     revisions  cluster time  wall time
 *     1 to 40    12:00:00      12:00:00
 *     41 to 55   12:00:01      12:00:01
 *     56 to 60   12:00:02      12:05:02   after an outage of five minutes
 *
 * The spans are saved in a file, but are not replicated. So a node has no times for the revisions
 * that it received in a snapshot, or that `ClockOffsets` cannot date.
 */
import { bisect } from "../../base/bisect";
import { type Revision, revision, type SnapshotInfo } from "../../model/types";
import { describeWithAdvice } from "../../store/directory/data-files";
import type { RevisionSpan, RevisionTimesFile } from "../../store/directory/revision-times-file";
import type { KvReader } from "../../store/kv/kv-reader";
import { every, type Interval, type Module } from "../raft/module";
import type { Clock } from "../runtime/clock";
import type { Logger } from "../runtime/logger";
import { ClockOffsets, type ClockOffsetsOptions, type Entry, OUTAGE_MS_MIN } from "./clock-offsets";

/** Revisions within this time share a span. */
const RESOLUTION_MS = 1000;
/** At this number of spans, the older ones are dropped or merged. It covers over two hours. */
export const REVISION_SPANS_MAX = 8192;
/** Merging stops at spans of about two years. */
const SPAN_WIDTH_MS_MAX = 2 ** 36;
/** The most differences between the two clocks that are kept. Each outage adds one. */
const OFFSETS_MAX = 1024;

export interface RevisionTimesOptions extends ClockOffsetsOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly projection: Pick<KvReader, "compactedRevision" | "revision">;
  /** Without a file, the times are lost at a restart. */
  readonly file: RevisionTimesFile | null;
}

interface Span extends RevisionSpan {
  /** The cluster time of `last`. It is not stored, so it is infinity for a span from the file. */
  lastClusterMs: number;
}

export class RevisionTimes implements Module {
  readonly #options: RevisionTimesOptions;
  readonly #interval: Interval;
  readonly #clockOffsets: ClockOffsets;
  /** Ordered by revision. There may be gaps between them. */
  #spans: Span[] = [];
  /** Wall time minus cluster time from an index on, for entries that created no revision. */
  #offsets: { readonly index: number; readonly offsetMs: number | null }[] = [];
  /** The position of the first span that differs from the file, if any. */
  #unsavedFrom: number | null = null;
  #needsRewrite = false;
  #hasWarned = false;
  /** The revision after the last applied entry or snapshot. */
  #revision = 0;
  /** Bounds the age of revisions without a span. The start, a snapshot and each gap set it. */
  #compactionBound = { revision: 0, clusterMs: 0 };
  #awaitsFirstNewEntry = true;
  /** The end of the log at the start. Those entries may be from before an outage. */
  #recovered = { lastIndex: 0, lastTerm: 0 };

  constructor(options: RevisionTimesOptions) {
    this.#options = options;
    this.#clockOffsets = new ClockOffsets(options);
    this.#interval = every(options.clock, RESOLUTION_MS, () => {
      this.#dropInvalidTimes();
      this.#save();
    });
  }

  start(): void {
    const { projection, raft } = this.#options;
    const { lastIndex, lastTerm } = raft.context.log;
    this.#recovered = { lastIndex, lastTerm };
    this.#useFile((file) => {
      // A node without a log may be about to join another cluster than the one that left the file.
      if (lastIndex === 0) file.replace([]);
      this.#spans = file.read().map((span) => ({ ...span, lastClusterMs: Infinity }));
    });
    this.#revision = projection.revision;
    const newest = this.#spans.at(-1);
    if (newest !== undefined) this.#recall(newest, { term: 0, timeMs: newest.clusterMs });
    if (this.#options.file !== null) this.#interval.start();
  }

  stop(): void {
    this.#interval.stop();
    this.#save();
  }

  /** Returns the time of a revision in ms since the epoch, or null if it is unknown. */
  wallMsOf(revision: Revision): number | null {
    this.#dropInvalidTimes();
    const span = this.#spans[this.#countSpans(({ last }) => last < revision)];
    return span !== undefined && span.first <= revision ? span.wallMs : null;
  }

  /** Like `wallMsOf`, but a revision without a time gets that of the next one that has any. */
  wallMsSince(revision: Revision): number | null {
    this.#dropInvalidTimes();
    return this.#spans[this.#countSpans(({ last }) => last < revision)]?.wallMs ?? null;
  }

  /**
   * Returns the time of an entry that has no known revision, or null if an outage of unknown length
   * may lie between it and the nearest known time. `termStartMs` returns the cluster time at which
   * the entry's term had begun.
   */
  wallMsOfEntry({ index, timeMs }: Entry, termStartMs: () => number): number | null {
    this.#dropInvalidTimes();
    const recorded = this.#offsets.findLast((offset) => offset.index <= index)?.offsetMs;
    if (recorded !== undefined) return recorded === null ? null : timeMs + recorded;
    const { clock, time } = this.#options;
    const count = this.#countSpans(({ clusterMs }) => clusterMs <= timeMs);
    const [before, after] = [this.#spans[count - 1], this.#spans[count]];
    // A new cluster starts at the wall time.
    const offsetMs = before === undefined ? 0 : before.wallMs - before.clusterMs;
    const nextOffsetMs = after ? after.wallMs - after.clusterMs : clock.wallMs() - time.estimateMs;
    const hasOutageBetween = Math.abs(nextOffsetMs - offsetMs) >= OUTAGE_MS_MIN;
    if (!hasOutageBetween) return timeMs + offsetMs;
    // The entry precedes that outage if it shares the second and the leader of the earlier span.
    const isInSpan = before !== undefined && timeMs - before.clusterMs < RESOLUTION_MS;
    return isInSpan && termStartMs() < before.clusterMs ? timeMs + offsetMs : null;
  }

  /** Returns the number of leading spans for which `isBefore` holds. */
  #countSpans(isBefore: (span: Span) => boolean): number {
    return bisect(0, this.#spans.length, (position) => {
      const span = this.#spans[position];
      return span !== undefined && isBefore(span);
    });
  }

  /** Returns the newest revision that is known to have been written by this cluster time, or 0. */
  revisionWrittenBy(clusterMs: number): Revision {
    let newest = this.#compactionBound.clusterMs <= clusterMs ? this.#compactionBound.revision : 0;
    const span = this.#spans.findLast((candidate) => candidate.clusterMs <= clusterMs);
    if (span !== undefined) {
      newest = Math.max(newest, span.lastClusterMs <= clusterMs ? span.last : span.first);
    }
    return revision(Math.min(newest, this.#revision));
  }

  /** A snapshot is about to replace the state with one at this revision. */
  onInstalled(_: SnapshotInfo, { revision }: Pick<KvReader, "revision">): void {
    this.#revision = revision;
    this.#awaitsFirstNewEntry = true;
  }

  onEntryApplied(entry: Entry): void {
    const { revision } = this.#options.projection;
    if (this.#awaitsFirstNewEntry && !this.#isRecovered(entry)) {
      this.#compactionBound = { revision, clusterMs: entry.timeMs };
      this.#awaitsFirstNewEntry = false;
    }
    this.#dropInvalidTimes();
    if (revision <= this.#revision) {
      this.#noteOffset(entry);
      return;
    }
    const newest = this.#spans.at(-1);
    // After a restart, the file already has the times of most replayed entries.
    if (newest !== undefined && revision <= newest.last && this.#isRecovered(entry)) {
      if (revision >= newest.first) this.#recall(newest, entry);
    } else {
      if (revision <= (newest?.last ?? 0)) this.#dropFrom(revision);
      this.#addToSpans(revision, entry);
    }
    this.#revision = revision;
  }

  #recall(span: Span, { term, timeMs }: { readonly term: number; readonly timeMs: number }): void {
    this.#clockOffsets.recall({ offsetMs: span.wallMs - span.clusterMs, term, timeMs });
  }

  /** Extends the newest span, or starts another one. */
  #addToSpans(revision: Revision, entry: Entry): void {
    const newest = this.#spans.at(-1);
    const offsetMs = this.#offsetOf(entry);
    if (offsetMs === null) {
      if (!this.#isRecovered(entry)) this.#compactionBound = { revision, clusterMs: entry.timeMs };
      return;
    }
    const wallMs = entry.timeMs + offsetMs;
    if (newest?.last === revision - 1 && Math.abs(wallMs - newest.wallMs) < RESOLUTION_MS) {
      const isLongStep = entry.timeMs - newest.lastClusterMs >= this.#options.time.stepMsMax;
      newest.last = revision;
      newest.lastClusterMs = entry.timeMs;
      this.#unsavedFrom ??= this.#spans.length - 1;
      // A replay could not date the entry from the one before it.
      if (isLongStep) this.#save();
      return;
    }
    this.#unsavedFrom ??= this.#spans.length;
    const times = { clusterMs: entry.timeMs, lastClusterMs: entry.timeMs, wallMs };
    this.#spans.push({ first: revision, last: revision, ...times });
    if (this.#spans.length >= REVISION_SPANS_MAX) this.#shrink();
    // After a crash, this span dates the entries that follow it.
    this.#save();
  }

  #noteOffset(entry: Entry): void {
    if (this.#isRecovered(entry)) return;
    const offsetMs = this.#offsetOf(entry);
    const lastMs = this.#offsets.at(-1)?.offsetMs;
    const isNear = offsetMs !== null && Math.abs(offsetMs - (lastMs ?? Infinity)) < RESOLUTION_MS;
    if (isNear || offsetMs === lastMs) return;
    if (this.#offsets.push({ index: entry.index, offsetMs }) > OFFSETS_MAX) this.#offsets.shift();
  }

  #dropInvalidTimes(): void {
    const jump = this.#clockOffsets.takeInvalidJump();
    if (jump === null) return;
    const { index } = jump;
    this.#dropFrom(revision(jump.revision + 1));
    this.#offsets = [
      ...this.#offsets.filter((one) => one.index < index),
      { index, offsetMs: null },
    ];
    this.#compactionBound = { revision: this.#revision, clusterMs: this.#options.time.estimateMs };
  }

  #isRecovered({ index, term }: Entry): boolean {
    return index <= this.#recovered.lastIndex && term <= this.#recovered.lastTerm;
  }

  /** Their times were wrong, or the log lost their entries, whose revisions others then reuse. */
  #dropFrom(revision: Revision): void {
    this.#spans = this.#spans
      .filter(({ first }) => first < revision)
      .map((span) => ({ ...span, last: Math.min(span.last, revision - 1) }));
    this.#unsavedFrom = 0;
    this.#needsRewrite = true;
  }

  #offsetOf(entry: Entry): number | null {
    return this.#isRecovered(entry)
      ? this.#clockOffsets.ofOldEntry(entry)
      : this.#clockOffsets.ofNewEntry(entry, this.#revision);
  }

  /** Drops compacted spans, and halves the resolution of the older ones until a quarter is free. */
  #shrink(): void {
    const { compactedRevision } = this.#options.projection;
    const quarter = REVISION_SPANS_MAX / 4;
    const recent = this.#spans.slice(-2 * quarter);
    let older = this.#spans.slice(0, -2 * quarter).filter(({ last }) => last >= compactedRevision);
    for (
      let widthMs = 2 * RESOLUTION_MS;
      older.length > quarter && widthMs < SPAN_WIDTH_MS_MAX;
      widthMs *= 2
    ) {
      older = merge(older, widthMs);
    }
    this.#spans = [...older.slice(-quarter), ...recent];
    this.#needsRewrite = true;
  }

  #save(): void {
    const from = this.#unsavedFrom;
    if (from === null) return;
    this.#useFile((file) => {
      if (this.#needsRewrite) file.replace(this.#spans);
      else file.update(this.#spans, from);
      this.#unsavedFrom = null;
      this.#needsRewrite = false;
    });
  }

  /** Lost times only delay compaction, so an error does not stop the node. It is retried. */
  #useFile(work: (file: RevisionTimesFile) => void): void {
    const { file, logger } = this.#options;
    try {
      if (file !== null) work(file);
    } catch (error) {
      const message = `the times of revisions cannot be stored: ${describeWithAdvice(error)}`;
      if (!this.#hasWarned) logger("warn", message);
      this.#hasWarned = true;
    }
  }
}

/** Joins adjacent spans that begin within `widthMs`. */
function merge(spans: readonly Span[], widthMs: number): Span[] {
  const merged: Span[] = [];
  for (const span of spans) {
    const previous = merged.at(-1);
    if (previous?.last === span.first - 1 && Math.abs(span.wallMs - previous.wallMs) < widthMs) {
      previous.last = span.last;
      previous.lastClusterMs = span.lastClusterMs;
    } else merged.push(span);
  }
  return merged;
}
