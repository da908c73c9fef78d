/** Writes a snapshot file atomically, and finds and removes the snapshot files of a directory. */
import { AssertionError, assert } from "../../base/assert";
import { FatalError } from "../../model/errors";
import { type LogIndex, logIndex, type SnapshotInfo, type Term, term } from "../../model/types";
import { syncFailed, temporaryName, writeFailed } from "../directory/data-files";
import { type DiscardOptions, discardFile } from "../directory/kept-files";
import { withReserve } from "../directory/reserve";
import { type File, type FileSystem, NoSpaceError } from "../ports";
import { END_BYTES, readEnd } from "./snapshot-format";

export interface SnapshotFileOptions {
  readonly fileSystem: FileSystem;
  /** The name of the temporary file, without its suffix. */
  readonly name: string;
  /** Frees the disk reserve. Returns false if there is none. */
  readonly releaseReserve: () => boolean;
  readonly onFatal: (error: FatalError) => void;
}

/**
 * A file that is written under a temporary name and renamed once it is complete and durable. It is
 * created lazily on the first write, because creating it can fail on a full disk.
 */
export class SnapshotFile {
  /** Used in error messages. */
  readonly path: string;
  readonly #options: SnapshotFileOptions;
  readonly #name: string;
  #file: File | null = null;
  #length = 0;
  /** Everything up to here is durable. */
  #synced = 0;
  #isSyncing = false;
  #isClosed = false;

  constructor(options: SnapshotFileOptions) {
    this.#options = options;
    this.#name = temporaryName(options.name);
    this.path = options.fileSystem.describe(this.#name);
  }

  size(): number {
    return this.#length;
  }

  /** Passes I/O errors on to the caller. */
  read(position: number, length: number): Uint8Array {
    return this.#open().read(position, Math.min(length, this.#length - position));
  }

  /** Throws `NoSpaceError`, which can be retried. */
  append(bytes: Uint8Array): void {
    this.#orFail(() => this.#open().write(this.#length, bytes));
    this.#length += bytes.length;
  }

  /**
   * Syncs the file and reports whether it is durable. On a full disk the data may be lost, and the
   * caller must abandon the file. Any other sync error is fatal, even if the file was abandoned.
   */
  sync(done: (isDurable: boolean) => void): void {
    const length = this.#length;
    assert(!this.#isSyncing, "one sync at a time is under way");
    this.#orFail(() => {
      const file = this.#open();
      file.startDataSync((error) => {
        this.#isSyncing = false;
        if (this.#isClosed) file.close();
        else if (error === null) this.#synced = length;
        const isFull = error instanceof NoSpaceError;
        if (error !== null && !isFull) this.#options.onFatal(syncFailed(this.path, error));
        else if (isFull || !this.#isClosed) done(!isFull);
      });
      this.#isSyncing = true;
    });
  }

  /** Durably renames the file to its final name. A full disk is fatal here. */
  publish(info: SnapshotInfo): void {
    assert(this.#length > 0 && this.#synced === this.#length, "only a synced file is published");
    const { fileSystem } = this.#options;
    try {
      this.#orFail(() => {
        fileSystem.rename(this.#name, snapshotName(info));
        fileSystem.syncDirectory();
      });
    } catch (error) {
      throw error instanceof NoSpaceError ? this.#fail(error) : error;
    }
    this.#close();
  }

  abandon(): void {
    if (this.#isClosed) return;
    if (this.#file !== null) this.#orFail(() => this.#options.fileSystem.remove(this.#name));
    this.#close();
  }

  #open(): File {
    assert(!this.#isClosed, "a closed file is not used");
    this.#file ??= this.#options.fileSystem.open(this.#name, { create: true });
    return this.#file;
  }

  /** If a sync is running, the file is closed after it, because the descriptor could be reused. */
  #close(): void {
    this.#isClosed = true;
    if (!this.#isSyncing) this.#file?.close();
  }

  /** Snapshots may use the disk reserve, because they allow log segments to be removed. */
  #orFail(work: () => void): void {
    try {
      withReserve(this.#options.releaseReserve, work);
    } catch (error) {
      if (error instanceof NoSpaceError || error instanceof AssertionError) throw error;
      throw this.#fail(error);
    }
  }

  #fail(error: unknown): FatalError {
    const fatal = error instanceof FatalError ? error : writeFailed(this.path, error);
    this.#options.onFatal(fatal);
    return fatal;
  }
}

const NAME = /^snapshot-(\d{16})-(\d{16})\.balsa$/;
export const DAMAGED_SUFFIX = ".damaged";

/** A file whose name matches the snapshot pattern. */
export interface FoundSnapshot {
  readonly name: string;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
}

type SnapshotPosition = Pick<SnapshotInfo, "lastIndex" | "lastTerm">;

export const snapshotName = ({ lastIndex, lastTerm }: SnapshotPosition): string =>
  `snapshot-${digits(lastIndex)}-${digits(lastTerm)}.balsa`;

const digits = (value: number): string => String(value).padStart(16, "0");

/** Lists the snapshot files, newest first, without validating them. */
export function findSnapshots(fileSystem: Pick<FileSystem, "list">): FoundSnapshot[] {
  const found: FoundSnapshot[] = [];
  for (const name of fileSystem.list()) {
    const [, index, lastTerm] = NAME.exec(name) ?? [];
    if (index === undefined || lastTerm === undefined) continue;
    found.push({ name, lastIndex: logIndex(Number(index)), lastTerm: term(Number(lastTerm)) });
  }
  return found.sort((a, b) => b.lastIndex - a.lastIndex || b.lastTerm - a.lastTerm);
}

/** Reads a snapshot's metadata from its last record. Returns null if that record is invalid. */
export function readInfo(fileSystem: FileSystem, found: FoundSnapshot): SnapshotInfo | null {
  const file = fileSystem.open(found.name, { create: false });
  try {
    const byteLength = file.size();
    const end = readEnd(file.read(Math.max(0, byteLength - END_BYTES), END_BYTES));
    if (end === null) return null;
    const { lastIndex, lastTerm } = found;
    return { lastIndex, lastTerm, byteLength, checksum: end.checksum };
  } finally {
    file.close();
  }
}

/**
 * Removes corrupt files, but keeps the first (newest) one under another name for analysis. It is
 * safe to retry after a full disk.
 */
export function quarantineSnapshots(fileSystem: FileSystem, names: readonly string[]): void {
  const [newest, ...others] = names;
  if (newest === undefined) return;
  const kept = newest + DAMAGED_SUFFIX;
  for (const name of fileSystem.list()) {
    if (others.includes(name)) fileSystem.remove(name);
    else if (name.endsWith(DAMAGED_SUFFIX) && name !== kept) fileSystem.remove(name);
  }
  if (fileSystem.exists(newest)) fileSystem.rename(newest, kept);
}

/**
 * Discards all other snapshots without a sync. If a crash restores any, the next start does so.
 */
export function keepOnly(
  fileSystem: FileSystem,
  kept: readonly SnapshotInfo[],
  options?: DiscardOptions,
): void {
  const names = new Set(kept.map(snapshotName));
  for (const { name } of findSnapshots(fileSystem)) {
    if (!names.has(name)) discardFile(fileSystem, name, options);
  }
}
