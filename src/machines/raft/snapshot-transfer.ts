/**
 * Rules for sending a snapshot to one peer (Raft §7). The next chunk depends only on the byte count
 * that the peer reports, so a transfer can resume after a reconnect, or under another leader that
 * has the same file.
 */
import { assert } from "../../base/assert";
import { isSameSnapshot, type SnapshotInfo } from "../../model/types";
import type { Acceptance, Leader, Next, Progress, ReplicationMessage, Transfer } from "./progress";

/** Sending pauses after this many heartbeats without an acknowledged chunk. */
export const ACK_OVERDUE_HEARTBEATS = 4;
/**
 * After this many such heartbeats the transfer is aborted, and the snapshot file can be deleted.
 */
export const TRANSFER_TIMEOUT_HEARTBEATS = 64;

/** A peer's acknowledgement of a chunk. */
export interface ChunkAck {
  readonly snapshot: SnapshotInfo;
  readonly receivedBytes: number;
}

function activeTransfer({ transfer }: Progress): Transfer {
  assert(transfer !== null, "a snapshot transfer is in progress");
  return transfer;
}

/**
 * Whether the peer has installed the snapshot. It needs another if the log was compacted further.
 */
export const hasSnapshot = (progress: Progress, _: Leader, { matchIndex }: Acceptance) =>
  matchIndex >= activeTransfer(progress).snapshot.lastIndex;

export const isOfOtherSnapshot = (
  progress: Progress,
  _: Leader,
  { snapshot }: Pick<ChunkAck, "snapshot">,
) => !isSameSnapshot(snapshot, activeTransfer(progress).snapshot);

/** Whether the peer lost acknowledged bytes, because it restarted or could not use the file. */
export const hasLostBytes = (progress: Progress, _: Leader, { receivedBytes }: ChunkAck) =>
  receivedBytes < activeTransfer(progress).acknowledgedBytes;

/** Whether the heartbeat was sent before the last chunk, so that its reply proves no loss. */
export const precedesChunk = ({ chunkRound = 0 }: Progress, _: Leader, reply: { round: number }) =>
  reply.round <= chunkRound;

export const hasLostAll = (progress: Progress) => activeTransfer(progress).acknowledgedBytes === 0;
export const isQuiet = (progress: Progress) =>
  activeTransfer(progress).unacknowledgedHeartbeats >= ACK_OVERDUE_HEARTBEATS;
export const isGone = (progress: Progress) =>
  activeTransfer(progress).unacknowledgedHeartbeats >= TRANSFER_TIMEOUT_HEARTBEATS;

/**
 * "…the leader must occasionally send snapshots to followers that lag behind. This happens when
 * the leader has already discarded the next log entry that it needs to send to a follower" (§7).
 */
export function beginTransfer(_: Progress, { snapshot }: Leader): Next {
  assert(snapshot !== null, "a snapshot covers the compacted entries");
  assert(snapshot.byteLength > 0, "a snapshot's file is never empty");
  return {
    progress: {
      transfer: { snapshot, acknowledgedBytes: 0, sentBytes: 0, unacknowledgedHeartbeats: 0 },
    },
  };
}

export const endTransfer = (): Next => ({ progress: { transfer: null } });

/**
 * Resumes at the offset that the peer reported for a probe. Other chunks in flight count as lost.
 */
export function resumeTransfer(progress: Progress, _: Leader, { receivedBytes }: ChunkAck): Next {
  const { snapshot } = activeTransfer(progress);
  return {
    progress: {
      transfer: {
        snapshot,
        acknowledgedBytes: receivedBytes,
        sentBytes: receivedBytes,
        unacknowledgedHeartbeats: 0,
      },
    },
  };
}

/** Records an acknowledgement without resending the chunks that are still in flight. */
export function noteReceived(progress: Progress, _: Leader, { receivedBytes }: ChunkAck): Next {
  const { sentBytes: before, snapshot } = activeTransfer(progress);
  const sentBytes = Math.max(before, receivedBytes);
  return {
    progress: {
      transfer: {
        snapshot,
        acknowledgedBytes: receivedBytes,
        sentBytes,
        unacknowledgedHeartbeats: 0,
      },
    },
  };
}

/** A chunk that is still crossing the link is not overdue. */
export const resetBeats = (progress: Progress): Next => ({
  progress: { transfer: { ...activeTransfer(progress), unacknowledgedHeartbeats: 0 } },
});

export function countBeat(progress: Progress): Next {
  const transfer = activeTransfer(progress);
  return {
    progress: {
      transfer: { ...transfer, unacknowledgedHeartbeats: transfer.unacknowledgedHeartbeats + 1 },
    },
  };
}

/**
 * Sends the next chunk that the peer needs, to discover its offset. If the peer has every byte but
 * has not confirmed the installation, this resends the last byte.
 */
export function sendProbingChunk(progress: Progress, { window }: Leader): Next {
  const { acknowledgedBytes, snapshot } = activeTransfer(progress);
  const offset = Math.min(acknowledgedBytes, snapshot.byteLength - 1);
  const byteLength = Math.min(window.snapshotChunkBytes, snapshot.byteLength - offset);
  return {
    progress: {
      transfer: {
        snapshot,
        acknowledgedBytes,
        sentBytes: offset + byteLength,
        unacknowledgedHeartbeats: 0,
      },
    },
    messages: [{ snapshot, offset, byteLength }],
  };
}

/** Sends the chunks that still fit into the window. */
export function sendChunks(progress: Progress, { window }: Leader): Next {
  const transfer = activeTransfer(progress);
  const { acknowledgedBytes, snapshot } = transfer;
  const windowEnd = acknowledgedBytes + window.snapshotChunksMax * window.snapshotChunkBytes;
  const messages: ReplicationMessage[] = [];
  let { sentBytes } = transfer;
  while (sentBytes < snapshot.byteLength) {
    const byteLength = Math.min(window.snapshotChunkBytes, snapshot.byteLength - sentBytes);
    if (sentBytes + byteLength > windowEnd) break;
    messages.push({ snapshot, offset: sentBytes, byteLength });
    sentBytes += byteLength;
  }
  return { progress: { transfer: { ...transfer, sentBytes } }, messages };
}
