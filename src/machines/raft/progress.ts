/**
 * A peer's progress: what the leader knows of the peer's log, and which entries it sends next (Raft
 * §5.3). `replicator.ts` says what is done when. Nothing is committed by it: that follows from the
 * leader's own `matchIndex`.
 */
import type { IndexRange, LogIndex, NodeId, SnapshotInfo } from "../../model/types";
import { indexPlus, logIndex } from "../../model/types";
import {
  bytesBetween,
  type LogShape,
  lastIndexWithin,
  nextIndexToProbe,
  type Rejection,
  SIZE_MARK_SPACING_BYTES,
} from "./log-shape";

/** How much may be on its way to one peer. */
export interface WindowLimits {
  /** Of entries; measured by the size marks of the log. */
  readonly bytesMax: number;
  /** Of entries in one AppendEntries; at least one entry is always sent. */
  readonly messageBytesMax: number;
  /** Chunks of a snapshot on their way at once. */
  readonly snapshotChunksMax: number;
  /** Of one chunk; the last one of a snapshot is shorter. */
  readonly snapshotChunkBytes: number;
}
export const defaultWindow: WindowLimits = {
  bytesMax: 4 * 1024 * 1024,
  messageBytesMax: 256 * 1024,
  snapshotChunksMax: 4,
  snapshotChunkBytes: 256 * 1024,
};

export type ProgressState =
  /** Where the logs agree is unknown, and the peer has not been asked. */
  | "probe.idle"
  /** The peer was asked. One message with entries is sent at a time. */
  | "probe.waiting"
  /** The logs agree, optimistically, up to `nextIndex - 1`: messages are pipelined. */
  | "replicate"
  /** The peer lacks entries that are compacted. One chunk asks how much of a snapshot it has. */
  | "snapshot.probing"
  /** Chunks are pipelined, in order. */
  | "snapshot.streaming"
  /** The peer has less of the snapshot than before: it was restarted, or could not use it. */
  | "snapshot.setBack"
  /** Chunks may be lost, or the peer is gone: none are sent until it answers. */
  | "snapshot.silent";

export interface Progress {
  readonly peer: NodeId;
  readonly state: ProgressState;
  /** Invariant: `matchIndex < nextIndex` and `log.baseIndex < nextIndex <= log.lastIndex + 1`. */
  readonly nextIndex: LogIndex;
  /** As the peer last said, whether its answers count or not. */
  readonly matchIndex: LogIndex;
  /**
   * The first entry of the last probe, or where an empty one stood: an answer from there on ends
   * probing. Not its last entry, because a probe is repeated with more before a slow answer.
   */
  readonly probedIndex: LogIndex;
  /** True from sending a probe with entries until the peer accepts any message. */
  readonly isProbeInFlight: boolean;
  /** The snapshot on its way; null but in `snapshot`. */
  readonly transfer: Transfer | null;
}

/** Invariant: `acknowledgedBytes <= sentBytes <= snapshot.byteLength`. Units: bytes. */
export interface Transfer {
  readonly snapshot: SnapshotInfo;
  readonly acknowledgedBytes: number;
  readonly sentBytes: number;
  /** Heartbeats since the peer last answered a chunk. */
  readonly quietBeats: number;
}

/** What the leader has while it looks at a peer's progress. */
export interface Leader {
  readonly log: LogShape;
  readonly window: WindowLimits;
  readonly snapshot: SnapshotInfo | null;
}

/** What a peer is sent: an AppendEntries behind an entry, or a chunk of a snapshot. */
export type Sending =
  | { readonly prevLogIndex: LogIndex; readonly range: IndexRange | null }
  | { readonly snapshot: SnapshotInfo; readonly offset: number; readonly byteLength: number };

/** A peer's log matches so far. */
export interface Acceptance {
  readonly matchIndex: LogIndex;
}

/** What follows from an event: the fields that change, and what the peer is sent. */
export interface Next {
  readonly progress?: Partial<Progress>;
  readonly sendings?: readonly Sending[];
}

/**
 * "When a leader first comes to power, it initializes all nextIndex values to the index just after
 * the last one in its log" (§5.3).
 */
export const beginProgress = (peer: NodeId, log: LogShape): Progress => ({
  peer,
  state: "probe.idle",
  nextIndex: indexPlus(log.lastIndex, 1),
  matchIndex: logIndex(0),
  probedIndex: logIndex(0),
  isProbeInFlight: false,
  transfer: null,
});

export const answersProbe = ({ probedIndex }: Progress, _: Leader, { matchIndex }: Acceptance) =>
  matchIndex >= probedIndex;

/** The smallest size that the log's size marks can measure. */
const LARGE_PROBE_BYTES = SIZE_MARK_SPACING_BYTES;

/**
 * A large probe can take many heartbeats to cross a slow link, and copies would queue up behind it.
 * An empty heartbeat detects its loss too: the peer responds without having the entries.
 */
export function awaitsLargeProbe(progress: Progress, { log, window }: Leader): boolean {
  const { isProbeInFlight, nextIndex } = progress;
  if (!isProbeInFlight || nextIndex > log.lastIndex) return false;
  const lastIndex = lastIndexWithin(log, nextIndex, window.messageBytesMax);
  return bytesBetween(log, nextIndex, lastIndex) >= LARGE_PROBE_BYTES;
}

/** Most answers are to heartbeats, and say nothing new. */
export const isKnown = (progress: Progress, _: Leader, { matchIndex }: Acceptance) =>
  matchIndex <= progress.matchIndex;

/** What the peer lacks is still in the log. */
export const isWithinLog = (_: Progress, { log }: Leader, { matchIndex }: Acceptance) =>
  matchIndex >= log.baseIndex;

/** A rejection of what was acknowledged since, or of what was never sent, says nothing. */
export const isStale = (
  { matchIndex, nextIndex }: Progress,
  _: Leader,
  { prevLogIndex }: Rejection,
) => prevLogIndex < matchIndex || prevLogIndex >= nextIndex;

export const isOfOtherProbe = ({ nextIndex }: Progress, _: Leader, { prevLogIndex }: Rejection) =>
  prevLogIndex !== indexPlus(nextIndex, -1);

export const needsCompacted = (progress: Progress, leader: Leader, rejection: Rejection) =>
  afterRejection(progress, leader, rejection).nextIndex <= leader.log.baseIndex;

/** Compacted entries cannot be sent. The peer is asked at the log's base whether it has them. */
export const skipCompacted = ({ nextIndex }: Progress, { log }: Leader): Next => ({
  progress: { nextIndex: logIndex(Math.max(nextIndex, log.baseIndex + 1)) },
});

export function noteMatch(progress: Progress, _: Leader, event: Acceptance): Next {
  const matchIndex = logIndex(Math.max(progress.matchIndex, event.matchIndex));
  const nextIndex = logIndex(Math.max(progress.nextIndex, matchIndex + 1));
  return { progress: { matchIndex, nextIndex, isProbeInFlight: false } };
}

/** Sends again whatever the peer has not acknowledged and the log still holds. */
export const restartBehindMatch = ({ matchIndex }: Progress, { log }: Leader): Next => ({
  progress: { nextIndex: logIndex(Math.max(matchIndex, log.baseIndex) + 1) },
});

export const stepBack = (progress: Progress, leader: Leader, rejection: Rejection): Next => ({
  progress: afterRejection(progress, leader, rejection),
});

/**
 * A peer that rejects the very index it acknowledged last has lost its tail (its disk was damaged):
 * nothing is known of its log any more. Probing at `matchIndex` would go on for ever.
 */
function afterRejection({ matchIndex: before }: Progress, { log }: Leader, rejection: Rejection) {
  const matchIndex = rejection.prevLogIndex === before ? logIndex(0) : before;
  return { matchIndex, nextIndex: nextIndexToProbe(log, matchIndex, rejection) };
}

/** Empty: renews the peer's lease, carries the round, and uncovers a lost message. */
export const sendHeartbeat = ({ nextIndex }: Progress): Next => ({
  sendings: [{ prevLogIndex: indexPlus(nextIndex, -1), range: null }],
});

export function sendProbe(progress: Progress, { log, window }: Leader): Next {
  const { nextIndex: firstIndex } = progress;
  const prevLogIndex = indexPlus(firstIndex, -1);
  if (firstIndex > log.lastIndex) {
    return { progress: { probedIndex: prevLogIndex }, ...sendHeartbeat(progress) };
  }
  const lastIndex = lastIndexWithin(log, firstIndex, window.messageBytesMax);
  const sendings = [{ prevLogIndex, range: { firstIndex, lastIndex } }];
  return { progress: { probedIndex: firstIndex, isProbeInFlight: true }, sendings };
}

/** Entries that were sent and are not acknowledged. */
export const entriesInFlight = ({ matchIndex, nextIndex, state }: Progress): number =>
  state === "replicate" ? nextIndex - 1 - matchIndex : 0;

/** Sends the entries that still fit into the window. */
export function sendEntries({ matchIndex, nextIndex }: Progress, { log, window }: Leader): Next {
  // What is compacted is no longer measured.
  const firstInFlight = logIndex(Math.max(matchIndex, log.baseIndex) + 1);
  const sendings: Sending[] = [];
  let firstIndex = nextIndex;
  while (firstIndex <= log.lastIndex) {
    const prevLogIndex = indexPlus(firstIndex, -1);
    if (bytesBetween(log, firstInFlight, prevLogIndex) >= window.bytesMax) break;
    const lastIndex = lastIndexWithin(log, firstIndex, window.messageBytesMax);
    sendings.push({ prevLogIndex, range: { firstIndex, lastIndex } });
    firstIndex = indexPlus(lastIndex, 1);
  }
  return { progress: { nextIndex: firstIndex }, sendings };
}
