/**
 * A snapshot on its way to one peer (Raft §7). The peer says how many bytes it holds, and that
 * alone decides what is sent next. So a transfer continues where it stopped, after a lost
 * connection and under another leader with the same file.
 */
import { assert } from "../../base/assert";
import { isSameSnapshot, type SnapshotInfo } from "../../model/types";
import type { Acceptance, Leader, Next, Progress, Sending, Transfer } from "./progress";

/** Heartbeats without an answer to a chunk: some may be lost, and no more are sent. */
export const QUIET_BEATS_MAX = 4;
/** Heartbeats without any answer: the peer is gone, and the snapshot's file need not be kept. */
export const SILENT_BEATS_MAX = 64;

/** A peer's answer to a chunk. */
export interface Receipt {
  readonly snapshot: SnapshotInfo;
  readonly receivedBytes: number;
}

function transferOf({ transfer }: Progress): Transfer {
  assert(transfer !== null, "a snapshot is on its way");
  return transfer;
}

/** The snapshot is installed, and the log was compacted beyond it meanwhile. */
export const hasSnapshot = (progress: Progress, _: Leader, { matchIndex }: Acceptance) =>
  matchIndex >= transferOf(progress).snapshot.lastIndex;

export const isOfOtherSnapshot = (progress: Progress, _: Leader, { snapshot }: Receipt) =>
  !isSameSnapshot(snapshot, transferOf(progress).snapshot);

/** The peer has lost what it had: it was restarted, or could not use it. */
export const hasLostBytes = (progress: Progress, _: Leader, { receivedBytes }: Receipt) =>
  receivedBytes < transferOf(progress).acknowledgedBytes;

export const hasLostAll = (progress: Progress) => transferOf(progress).acknowledgedBytes === 0;
export const isQuiet = (progress: Progress) => transferOf(progress).quietBeats >= QUIET_BEATS_MAX;
export const isGone = (progress: Progress) => transferOf(progress).quietBeats >= SILENT_BEATS_MAX;

/**
 * "…the leader must occasionally send snapshots to followers that lag behind. This happens when
 * the leader has already discarded the next log entry that it needs to send to a follower" (§7).
 */
export function beginTransfer(_: Progress, { snapshot }: Leader): Next {
  assert(snapshot !== null, "a snapshot stands for what the log no longer holds");
  assert(snapshot.byteLength > 0, "a snapshot's file is never empty");
  return {
    progress: { transfer: { snapshot, acknowledgedBytes: 0, sentBytes: 0, quietBeats: 0 } },
  };
}

export const endTransfer = (): Next => ({ progress: { transfer: null } });

/** The peer answered a chunk that was sent alone: whatever else was sent is lost. */
export function resumeTransfer(progress: Progress, _: Leader, { receivedBytes }: Receipt): Next {
  const { snapshot } = transferOf(progress);
  return {
    progress: {
      transfer: {
        snapshot,
        acknowledgedBytes: receivedBytes,
        sentBytes: receivedBytes,
        quietBeats: 0,
      },
    },
  };
}

/** The peer holds so much, and more is on its way. */
export function noteReceived(progress: Progress, _: Leader, { receivedBytes }: Receipt): Next {
  const { sentBytes: before, snapshot } = transferOf(progress);
  const sentBytes = Math.max(before, receivedBytes);
  return {
    progress: {
      transfer: { snapshot, acknowledgedBytes: receivedBytes, sentBytes, quietBeats: 0 },
    },
  };
}

export function countBeat(progress: Progress): Next {
  const transfer = transferOf(progress);
  return { progress: { transfer: { ...transfer, quietBeats: transfer.quietBeats + 1 } } };
}

/**
 * Sends one chunk to learn where the peer stands: the next that it needs. A peer that had all, and
 * does not say that the snapshot is installed, gets the last byte again.
 */
export function sendProbingChunk(progress: Progress, { window }: Leader): Next {
  const { acknowledgedBytes, snapshot } = transferOf(progress);
  const offset = Math.min(acknowledgedBytes, snapshot.byteLength - 1);
  const byteLength = Math.min(window.snapshotChunkBytes, snapshot.byteLength - offset);
  return {
    progress: {
      transfer: { snapshot, acknowledgedBytes, sentBytes: offset + byteLength, quietBeats: 0 },
    },
    sendings: [{ snapshot, offset, byteLength }],
  };
}

/** Sends the chunks that still fit into the window. */
export function sendChunks(progress: Progress, { window }: Leader): Next {
  const transfer = transferOf(progress);
  const { acknowledgedBytes, snapshot } = transfer;
  const windowEnd = acknowledgedBytes + window.snapshotChunksMax * window.snapshotChunkBytes;
  const sendings: Sending[] = [];
  let { sentBytes } = transfer;
  while (sentBytes < snapshot.byteLength) {
    const byteLength = Math.min(window.snapshotChunkBytes, snapshot.byteLength - sentBytes);
    if (sentBytes + byteLength > windowEnd) break;
    sendings.push({ snapshot, offset: sentBytes, byteLength });
    sentBytes += byteLength;
  }
  return { progress: { transfer: { ...transfer, sentBytes } }, sendings };
}
