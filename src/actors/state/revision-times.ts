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
 * The difference between the two times is the *offset*. The spans are saved in a file, but are not
 * replicated, so a node has no times for the revisions that it received in a snapshot.
 */
import { bisect } from "../../base/bisect";
import { type LogEntry, type Revision, revision, type SnapshotInfo } from "../../model/types";
import { describeWithAdvice } from "../../store/directory/data-files";
import type { RevisionSpan, RevisionTimesFile } from "../../store/directory/revision-times-file";
import type { KvReader } from "../../store/kv/kv-reader";
import type { ClusterTime } from "../raft/cluster-time";
import { every, type Interval, type Module } from "../raft/module";
import type { RaftActor } from "../raft/raft.actor";
import type { Clock } from "../runtime/clock";
import type { Logger } from "../runtime/logger";

/** Revisions within this time share a span. */
const RESOLUTION_MS = 1000;
/** At this number of spans, the older ones are dropped or merged. It covers over two hours. */
export const REVISION_SPANS_MAX = 8192;
/** Merging stops at spans of about two years. */
const SPAN_WIDTH_MS_MAX = 2 ** 36;
/** The most differences between the two clocks that are kept. Each outage adds one. */
const OFFSETS_MAX = 1024;

export interface RevisionTimesOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly raft: Pick<RaftActor, "context">;
  readonly projection: Pick<KvReader, "compactedRevision" | "revision">;
  readonly time: Pick<ClusterTime, "estimateMs">;
  /** Without a file, the times are lost at a restart. */
  readonly file: RevisionTimesFile | null;
}

interface Span extends RevisionSpan {
  /** The cluster time of `last`. It is not stored, so it is infinity for a span from the file. */
  lastClusterMs: number;
}

type Entry = Pick<LogEntry, "index" | "term" | "timeMs">;

export class RevisionTimes implements Module {
  readonly #options: RevisionTimesOptions;
  readonly #interval: Interval;
  /** Ordered by revision. There may be gaps between them. */
  #spans: Span[] = [];
  /** Wall time minus cluster time from an index on, for entries that created no revision. */
  readonly #offsets: { readonly index: number; readonly offsetMs: number }[] = [];
  /** The position of the first span that differs from the file, if any. */
  #unsavedFrom: number | null = null;
  #needsRewrite = false;
  #hasWarned = false;
  /** The revision after the last applied entry or snapshot. */
  #revision = 0;
  /** The first entry after the start or a snapshot. It dates older revisions that lack a span. */
  #firstNewEntry = { revision: 0, clusterMs: 0 };
  #awaitsFirstNewEntry = true;
  /** The end of the log at the start. Those entries may be from before an outage. */
  #recovered = { lastIndex: 0, lastTerm: 0 };

  constructor(options: RevisionTimesOptions) {
    this.#options = options;
    this.#interval = every(options.clock, RESOLUTION_MS, () => this.#save());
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
    if (this.#options.file !== null) this.#interval.start();
  }

  stop(): void {
    this.#interval.stop();
    this.#save();
  }

  /** Returns the time of a revision in ms since the epoch, or null if it is unknown. */
  wallMsOf(revision: Revision): number | null {
    const span = this.#spans[this.#countSpans(({ last }) => last < revision)];
    return span !== undefined && span.first <= revision ? span.wallMs : null;
  }

  /** Like `wallMsOf`, but a revision without a time gets that of the next one that has any. */
  wallMsSince(revision: Revision): number | null {
    return this.#spans[this.#countSpans(({ last }) => last < revision)]?.wallMs ?? null;
  }

  /**
   * Returns the time of an entry that has no known revision, or null if an outage of unknown length
   * may lie between it and the nearest known time. `termStartMs` returns the cluster time at which
   * the entry's term had begun.
   */
  wallMsOfEntry({ index, timeMs }: Entry, termStartMs: () => number): number | null {
    const recorded = this.#offsets.findLast((offset) => offset.index <= index);
    if (recorded !== undefined) return timeMs + recorded.offsetMs;
    const { clock, time } = this.#options;
    const count = this.#countSpans(({ clusterMs }) => clusterMs <= timeMs);
    const [before, after] = [this.#spans[count - 1], this.#spans[count]];
    // A new cluster starts at the wall time.
    const offsetMs = before === undefined ? 0 : before.wallMs - before.clusterMs;
    const nextOffsetMs = after ? after.wallMs - after.clusterMs : clock.wallMs() - time.estimateMs;
    const hasOutageBetween = Math.abs(nextOffsetMs - offsetMs) >= RESOLUTION_MS;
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
    let newest = this.#firstNewEntry.clusterMs <= clusterMs ? this.#firstNewEntry.revision : 0;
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
      this.#firstNewEntry = { revision, clusterMs: entry.timeMs };
      this.#awaitsFirstNewEntry = false;
    }
    if (revision <= this.#revision) {
      this.#noteOffset(entry);
      return;
    }
    this.#revision = revision;
    const hasSpan = revision <= (this.#spans.at(-1)?.last ?? 0);
    // After a restart, the file already has the times of most replayed entries.
    if (hasSpan && this.#isRecovered(entry)) return;
    if (hasSpan) this.#dropFrom(revision);
    this.#addToSpans(revision, entry);
  }

  /** Extends the newest span, or starts another one. */
  #addToSpans(revision: Revision, entry: Entry): void {
    const newest = this.#spans.at(-1);
    const wallMs = this.#toWallMs(entry, newest);
    if (wallMs === null) return;
    if (newest?.last === revision - 1 && Math.abs(wallMs - newest.wallMs) < RESOLUTION_MS) {
      newest.last = revision;
      newest.lastClusterMs = entry.timeMs;
      this.#unsavedFrom ??= this.#spans.length - 1;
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
    const wallMs = this.#isRecovered(entry) ? null : this.#toWallMs(entry, undefined);
    if (wallMs === null) return;
    const offsetMs = wallMs - entry.timeMs;
    if (Math.abs(offsetMs - (this.#offsets.at(-1)?.offsetMs ?? Infinity)) < RESOLUTION_MS) return;
    if (this.#offsets.push({ index: entry.index, offsetMs }) > OFFSETS_MAX) this.#offsets.shift();
  }

  #isRecovered({ index, term }: Entry): boolean {
    return index <= this.#recovered.lastIndex && term <= this.#recovered.lastTerm;
  }

  /** The log lost the entries of these revisions. After `balsa recover`, others reuse them. */
  #dropFrom(revision: Revision): void {
    this.#spans = this.#spans
      .filter(({ first }) => first < revision)
      .map((span) => ({ ...span, last: Math.min(span.last, revision - 1) }));
    this.#unsavedFrom = 0;
    this.#needsRewrite = true;
  }

  /** A new entry is dated back from now, and a replayed one forward from the newest span. */
  #toWallMs(entry: Entry, newest: Span | undefined): number | null {
    const { clock, time } = this.#options;
    const { timeMs } = entry;
    if (!this.#isRecovered(entry)) return clock.wallMs() - Math.max(0, time.estimateMs - timeMs);
    return newest === undefined ? null : newest.wallMs + (timeMs - newest.clusterMs);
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
