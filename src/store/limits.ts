import { RECORD_PAYLOAD_BYTES_MAX } from "../codec/byte-writer";

/** Size limits and tuning values of the store. */
export interface StoreLimits {
  /**
   * A new segment starts before a batch would exceed this size, unless a stalled sync postpones it.
   * A larger batch gets its own.
   */
  readonly segmentBytesMax: number;
  /**
   * Segments grow in zero-filled steps, because a sync is cheaper if the file size is unchanged.
   */
  readonly preallocateBytes: number;
  /** A batch of this size extends the file itself, because zeros would cost more than they save. */
  readonly largeBatchBytes: number;
  /** The size of the newest entries that are cached in memory for replication and applying. */
  readonly recentBytesMax: number;
  /** Disk space reserved for deletes, no-ops and configuration entries on a full disk. */
  readonly reserveBytes: number;
  /** The durable mark is synced to the hard state file after at most this many log bytes. */
  readonly markEveryBytes: number;
  /**
   * The amount of state that is encoded or loaded in one step. The event loop runs between steps.
   */
  readonly snapshotBlockBytes: number;
  /** The format's maximum uncompressed size of a block. Only simulations lower it. */
  readonly snapshotBlockBytesMax: number;
  /** Browsers cannot compress. A simulation turns this off to get the same files everywhere. */
  readonly compressesSnapshots: boolean;
  /** The number of retained snapshots. An older one is the fallback if the newest is corrupt. */
  readonly snapshotsKept: number;
}

const MiB = 1024 * 1024;

export const defaultStoreLimits: StoreLimits = {
  segmentBytesMax: 16 * MiB,
  preallocateBytes: MiB,
  largeBatchBytes: 128 * 1024,
  recentBytesMax: 8 * MiB,
  reserveBytes: 16 * MiB,
  markEveryBytes: 4 * MiB,
  snapshotBlockBytes: 64 * 1024,
  snapshotBlockBytesMax: RECORD_PAYLOAD_BYTES_MAX - 64 * 1024,
  compressesSnapshots: true,
  snapshotsKept: 2,
};
