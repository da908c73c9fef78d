/** The contents of a store in the terms that Balsa and etcd share, for moving between them. */

import type { Access } from "./account";
import type { Release } from "./shares";
import type { Key, LeaseId, Revision } from "./types";

export interface ImageVersion {
  readonly key: Key;
  /** Null for a deletion. In a `PinnedImage`, the bytes are valid only in the current turn. */
  readonly value: Uint8Array | null;
  readonly createRevision: Revision;
  readonly modRevision: Revision;
  readonly version: number;
  readonly lease: LeaseId;
}

export interface ImageLease {
  readonly id: LeaseId;
  readonly ttlMs: number;
}

/** Its revision is that of its last version, or `compactedRevision` if that is higher. */
export interface StoreImage {
  /** The oldest revision that can be read. */
  readonly compactedRevision: Revision;
  /** In the order of their IDs. */
  readonly leases: readonly ImageLease[];
  readonly access: Access;
  /** The cluster time of the Balsa cluster that it was taken from, or null if etcd wrote it. */
  readonly timeMs: number | null;
  /** Warnings for the operator about what the image lacks. */
  readonly notes?: readonly string[];
  /** Every version that is readable at `compactedRevision` or later, in the order of revisions. */
  versions(): Iterable<ImageVersion>;
}

/** An image of a running node. */
export interface PinnedImage extends StoreImage {
  readonly revision: Revision;
  /** Must be called at the end, whether or not the versions were read. */
  readonly release: Release;
}

/** A file that holds an image. Reading it throws `StartupError` `data_unreadable`. */
export interface ImageFile {
  /** Identifies the contents, like the checksum of a backup. */
  checksum(): number;
  /** Verifies the file, yielding whenever `readBytes` has grown. */
  open(): Generator<unknown, StoreImage>;
  /** An estimate of how much of the file is read. */
  readonly readBytes: number;
  /** Warns the operator about something that the import changes or leaves out. */
  warn(message: string): void;
}
