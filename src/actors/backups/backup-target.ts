/** Where scheduled backups are stored: a directory, an S3 bucket, or memory in the simulator. */
export interface BackupTarget {
  /** The path or URL, for log lines. */
  readonly location: string;
  /** Returns the names of all files that start with `prefix`. */
  /** Remembers the mount point of a directory, and throws if an earlier one is not mounted. */
  checkMount?(): Promise<void>;
  list(prefix: string): Promise<readonly string[]>;
  /**
   * Stores a file atomically: `name` appears only once all chunks are durable, and never if
   * `chunks` throws. A crash may leave a file named `name`, a dot, and any text that ends with
   * `PARTIAL_SUFFIX`.
   */
  upload(name: string, chunks: AsyncIterable<Uint8Array>): Promise<void>;
  /** Succeeds if the file does not exist. */
  remove(name: string): Promise<void>;
}

export const PARTIAL_SUFFIX = ".partial";

/** An upload has left a file under its final name that is known to be damaged. */
export class DamagedUploadError extends Error {}
