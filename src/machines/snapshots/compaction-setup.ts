/** When a snapshot is due, and the names that the compaction chart uses. */
import { assign, emit, setup } from "xstate";
import { assert } from "../../base/assert";
import { type LogIndex, logIndex } from "../../model/types";

/** The size of a snapshot, and where it ends. */
export interface TakenSnapshot {
  readonly index: LogIndex;
  /** Of its file. */
  readonly bytes: number;
  /** How many keys and remembered answers it holds. */
  readonly parts: number;
  /** What the state's keys and values take when they are not compressed. */
  readonly stateBytes: number;
}

/**
 * Applied entries between two snapshots: as many as are asked for, and of a state with more parts
 * than that at least as many as it has parts. So snapshots write one part for each entry at most,
 * on the whole, however large the state (two while it grows from nothing), and a restart seldom
 * replays more than two entries for each part that it loads. It grows by doubling: nodes whose
 * states differ a little keep to one grid.
 */
export function entriesBetween(snapshotEntries: number, parts: number): number {
  let spacing = snapshotEntries;
  while (spacing < parts) spacing *= 2;
  return spacing;
}

/** This node's place among those of its cluster. Invariant: `0 <= rank < of`. */
export interface Phase {
  readonly rank: number;
  readonly of: number;
}

/**
 * The applied entry at which a node takes its next snapshot. All nodes apply the same entries at
 * about the same time, so each has its own place on a common grid: no two pause at once. The next
 * place is never nearer than half a spacing, nor as far as one and a half.
 */
export function dueIndexAfter(lastIndex: LogIndex, spacing: number, { of, rank }: Phase): LogIndex {
  const offset = Math.floor((rank * spacing) / of);
  const places = Math.ceil((lastIndex + spacing / 2 - offset) / spacing);
  return logIndex(offset + places * spacing);
}

/**
 * Bytes of log after which a snapshot is due. A log that may grow by a quarter of the state keeps
 * the cost of snapshots in proportion to what is written, and a directory within four times its
 * live data. At its fullest it holds the two snapshots that are kept, a third that is about to be
 * published, and as many stretches of log: from the older one to the newer, from there to the
 * third, and what is logged until that is published, which is as much at most: `writingBytes`.
 * Each snapshot with its stretch takes five quarters of the state, so what compression saves on
 * the one may be spent on the other:
 *
 *     3 · bytes + 3 · (stateBytes / 4 + stateBytes - bytes) = 3.75 · stateBytes
 *
 * That is so while all three compress alike. Where values come that do not, in the place of some
 * that did, there may be a state more until the third is published.
 */
export const dueBytes = (
  snapshotBytesMin: number,
  { bytes, stateBytes }: Pick<TakenSnapshot, "bytes" | "stateBytes">,
): number =>
  // Of tiny values the file is longer than they are, and nothing is saved.
  snapshotBytesMin + Math.max(bytes, stateBytes) / 4 + Math.max(0, stateBytes - bytes);

/**
 * Bytes that may be logged from the turn of the log on until a snapshot is written whole: its pace
 * is set by the log. The last quarter of what may be logged between two is left for what no pace
 * can hurry, its data sync. Nothing holds the writes back meanwhile: where more is logged than
 * that, each of the three stretches may be longer by as much.
 */
export const writingBytes = (dueBytes: number): number => (dueBytes * 3) / 4;

export interface CompactionInput {
  /** Applied entries between two snapshots; more for a large state: `entriesBetween`. */
  readonly snapshotEntries: number;
  /** Bytes of log between two snapshots; more behind a large one: `dueBytes`. */
  readonly snapshotBytesMin: number;
  readonly intervalMs: number;
  readonly phase: Phase;
  readonly lastSnapshot: TakenSnapshot | null;
  /** Bytes of the recovered log behind it. */
  readonly recoveredLogBytes: number;
}

export interface CompactionContext {
  readonly settings: Omit<CompactionInput, "lastSnapshot" | "recoveredLogBytes">;
  /** The newest snapshot here; index 0 for none. Invariant: `last.index <= appliedIndex`. */
  readonly last: TakenSnapshot;
  readonly appliedIndex: LogIndex;
  /** Bytes appended to the log since the start, as last told. */
  readonly logBytes: number;
  /** The same when the last snapshot, or the one being written, began; or before the start. */
  readonly logBytesAtLast: number;
  readonly logBytesAtThis: number;
  /** Where the log ended, as last told; applied or not. */
  readonly logIndex: LogIndex;
  /** Where it ended when the segment began that this snapshot lets the log be cut to. */
  readonly rolledIndex: LogIndex;
  readonly waitMs: number;
}

export type CompactionEvent =
  /** Now and then, after entries were applied. `logBytes` only grows. */
  | {
      readonly type: "applied";
      readonly appliedIndex: LogIndex;
      readonly logBytes: number;
      readonly logIndex: LogIndex;
    }
  /** By a client. It shares the snapshot under way, if there is one. */
  | { readonly type: "snapshot.requested" }
  /** The whole of it, though not durable yet. */
  | { readonly type: "snapshot.written" }
  /** The file is durable, and so is the log up to the snapshot's last entry. */
  | { readonly type: "snapshot.synced" }
  | { readonly type: "snapshot.published"; readonly snapshot: TakenSnapshot }
  | { readonly type: "log.cut" }
  /** The leader's snapshot has replaced this node's state. */
  | { readonly type: "snapshot.installed"; readonly snapshot: TakenSnapshot }
  | { readonly type: "room.lacking" };

/** How a snapshot ended, for those who asked for it. */
export type CompactionOutcome = "published" | "nothingNew" | "abandoned" | "noRoom";

export type CompactionEffect =
  /** Begin a new segment of the log, so that those before it can soon be removed whole. */
  | { readonly type: "rollLog" }
  /**
   * Cut the state as it is now, and write the whole of it before the log's bytes, as `applied`
   * counts them, exceed `logBytesMax`. It will be about as long as the `last`.
   */
  | {
      readonly type: "beginSnapshot";
      readonly logBytesMax: number;
      readonly last: TakenSnapshot;
    }
  /** Write it in slices with pauses, and say `snapshot.written` after the last. */
  | { readonly type: "writeSnapshot" }
  | { readonly type: "syncSnapshot" }
  /** Give it its name, durably; then the log may be cut. */
  | { readonly type: "publishSnapshot" }
  | { readonly type: "abandonSnapshot" }
  | { readonly type: "finished"; readonly outcome: CompactionOutcome };

/** A full disk is left alone for at least so long. */
export const NO_ROOM_DELAY_MS_MIN = 10_000;
/** An entry that is never committed is never applied, so it is not waited for longer. */
export const ALIGN_DELAY_MS = 1_000;
/** No timer waits longer. */
const DELAY_MS_MAX = 2 ** 31 - 1;

const hasNews = ({ appliedIndex, last }: CompactionContext): boolean => appliedIndex > last.index;

/** Whether the next snapshot is due, by the applied entries or by the log's bytes. */
export function isDue(context: CompactionContext): boolean {
  const { appliedIndex, last, logBytes, logBytesAtLast, settings } = context;
  const spacing = entriesBetween(settings.snapshotEntries, last.parts);
  const isReached =
    appliedIndex >= dueIndexAfter(last.index, spacing, settings.phase) ||
    logBytes >= logBytesAtLast + dueBytes(settings.snapshotBytesMin, last);
  return hasNews(context) && isReached;
}

/**
 * As if `phase` had begun that part of a spacing ago, so that nodes stay apart in what is measured
 * from each one's own last snapshot. From then on all wait equally long.
 */
export function initialContext({ input }: { input: CompactionInput }): CompactionContext {
  const { lastSnapshot, recoveredLogBytes, ...settings } = input;
  const { of, rank } = settings.phase;
  assert(rank >= 0 && rank < of, "a node has its place among its cluster's nodes");
  const last = lastSnapshot ?? { index: logIndex(0), bytes: 0, parts: 0, stateBytes: 0 };
  const part = rank / of;
  const bytesAgo = Math.floor(part * dueBytes(settings.snapshotBytesMin, last));
  return {
    settings,
    last,
    appliedIndex: last.index,
    logBytes: 0,
    logBytesAtLast: -Math.max(recoveredLogBytes, bytesAgo),
    logBytesAtThis: 0,
    logIndex: last.index,
    rolledIndex: last.index,
    waitMs: Math.ceil(settings.intervalMs * (1 - part / 2)),
  };
}

export const compactionSetup = setup({
  types: {
    context: {} as CompactionContext,
    events: {} as CompactionEvent,
    emitted: {} as CompactionEffect,
    input: {} as CompactionInput,
  },
  delays: {
    alignDelay: ALIGN_DELAY_MS,
    interval: ({ context }) => Math.min(context.waitMs, DELAY_MS_MAX),
    roomDelay: ({ context }) =>
      Math.min(Math.max(context.settings.intervalMs, NO_ROOM_DELAY_MS_MIN), DELAY_MS_MAX),
  },
  guards: {
    isDue: ({ context }) => isDue(context),
    hasNews: ({ context }) => hasNews(context),
    isAligned: ({ context }) => context.appliedIndex >= context.rolledIndex,
  },
  actions: {
    noteApplied: assign(({ context, event }) =>
      event.type === "applied"
        ? {
            logIndex: event.logIndex,
            appliedIndex: logIndex(Math.max(context.appliedIndex, event.appliedIndex)),
            logBytes: Math.max(context.logBytes, event.logBytes),
          }
        : {},
    ),
    noteBegun: assign(({ context }) => ({
      logBytesAtThis: context.logBytes,
      rolledIndex: context.logIndex,
    })),
    waitWholeInterval: assign(({ context }) => ({ waitMs: context.settings.intervalMs })),
    notePublished: assign(({ context, event }) =>
      event.type === "snapshot.published"
        ? { last: event.snapshot, logBytesAtLast: context.logBytesAtThis }
        : {},
    ),
    /** The snapshot stands for all that was logged before. */
    noteInstalled: assign(({ context, event }) =>
      event.type === "snapshot.installed"
        ? {
            last: event.snapshot,
            appliedIndex: logIndex(Math.max(context.appliedIndex, event.snapshot.index)),
            logBytesAtLast: context.logBytes,
          }
        : {},
    ),
    rollLog: emit({ type: "rollLog" }),
    beginSnapshot: emit(({ context: { last, logBytesAtThis, settings } }) => ({
      type: "beginSnapshot",
      logBytesMax: logBytesAtThis + writingBytes(dueBytes(settings.snapshotBytesMin, last)),
      last,
    })),
    writeSnapshot: emit({ type: "writeSnapshot" }),
    syncSnapshot: emit({ type: "syncSnapshot" }),
    publishSnapshot: emit({ type: "publishSnapshot" }),
    abandonSnapshot: emit({ type: "abandonSnapshot" }),
    answerPublished: emit({ type: "finished", outcome: "published" }),
    answerNothingNew: emit({ type: "finished", outcome: "nothingNew" }),
    answerAbandoned: emit({ type: "finished", outcome: "abandoned" }),
    answerNoRoom: emit({ type: "finished", outcome: "noRoom" }),
  },
});
