/** The files of snapshots: one that grows, and which ones a data directory holds. */
import { AssertionError, assert } from "../../base/assert";
import { FatalError } from "../../model/errors";
import { type LogIndex, logIndex, type SnapshotInfo, type Term, term } from "../../model/types";
import { syncFailed, temporaryName, writeFailed } from "../directory/data-files";
import { withReserve } from "../directory/reserve";
import { type File, type FileSystem, NoSpaceError } from "../ports";
import { END_BYTES, readEnd } from "./snapshot-format";

export interface SnapshotFileOptions {
  readonly fileSystem: FileSystem;
  /** Of the temporary file, without its ending. */
  readonly name: string;
  /** Frees the room that was kept back for this; false when there is none. */
  readonly releaseReserve: () => boolean;
  readonly onFatal: (error: FatalError) => void;
}

/**
 * A file that grows under a temporary name and gets its own once it is whole and durable. It is
 * created by its first write, for that may find the disk full.
 */
export class SnapshotFile {
  /** For messages. */
  readonly path: string;
  readonly #options: SnapshotFileOptions;
  readonly #name: string;
  #file: File | null = null;
  #length = 0;
  /** Everything up to here is durable. */
  #synced = 0;
  #isSyncing = false;
  #isOver = false;

  constructor(options: SnapshotFileOptions) {
    this.#options = options;
    this.#name = temporaryName(options.name);
    this.path = options.fileSystem.describe(this.#name);
  }

  size(): number {
    return this.#length;
  }

  /** Errors: any that the disk has, for the reader to judge. */
  read(position: number, length: number): Uint8Array {
    return this.#open().read(position, Math.min(length, this.#length - position));
  }

  /** Errors: `NoSpaceError`; it may be tried again. */
  append(bytes: Uint8Array): void {
    this.#orFail(() => this.#open().write(this.#length, bytes));
    this.#length += bytes.length;
  }

  /**
   * Calls `done` with whether what was written is durable: on a full disk it may be lost, and is
   * kept nowhere else, so that the file is to be abandoned. Of an abandoned file only a fault is
   * told, because a disk that fails a sync has failed.
   */
  sync(done: (isDurable: boolean) => void): void {
    const length = this.#length;
    assert(!this.#isSyncing, "one sync at a time is under way");
    this.#orFail(() => {
      const file = this.#open();
      file.startDataSync((error) => {
        this.#isSyncing = false;
        if (this.#isOver) file.close();
        else if (error === null) this.#synced = length;
        const isFull = error instanceof NoSpaceError;
        if (error !== null && !isFull) this.#options.onFatal(syncFailed(this.path, error));
        else if (isFull || !this.#isOver) done(!isFull);
      });
      this.#isSyncing = true;
    });
  }

  /** Durable when it returns. Here not even a full disk can be waited out. */
  publish(info: SnapshotInfo): void {
    assert(this.#length > 0 && this.#synced === this.#length, "only durable bytes get their name");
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
    if (this.#isOver) return;
    if (this.#file !== null) this.#orFail(() => this.#options.fileSystem.remove(this.#name));
    this.#close();
  }

  #open(): File {
    assert(!this.#isOver, "a file is not used when it is over");
    this.#file ??= this.#options.fileSystem.open(this.#name, { create: true });
    return this.#file;
  }

  /** A file whose sync is under way is closed when that is over: its number may be used again. */
  #close(): void {
    this.#isOver = true;
    if (!this.#isSyncing) this.#file?.close();
  }

  /** Snapshots may use the reserve: they are what makes room in the end. */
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
const DAMAGED_SUFFIX = ".damaged";

/** A file that bears the name of a snapshot. */
export interface FoundSnapshot {
  readonly name: string;
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
}

type Place = Pick<SnapshotInfo, "lastIndex" | "lastTerm">;

export const snapshotName = ({ lastIndex, lastTerm }: Place): string =>
  `snapshot-${digits(lastIndex)}-${digits(lastTerm)}.balsa`;

const digits = (value: number): string => String(value).padStart(16, "0");

/** Newest first, whether they can be used or not. */
export function findSnapshots(fileSystem: FileSystem): FoundSnapshot[] {
  const found: FoundSnapshot[] = [];
  for (const name of fileSystem.list()) {
    const [, index, lastTerm] = NAME.exec(name) ?? [];
    if (index === undefined || lastTerm === undefined) continue;
    found.push({ name, lastIndex: logIndex(Number(index)), lastTerm: term(Number(lastTerm)) });
  }
  return found.sort((a, b) => b.lastIndex - a.lastIndex || b.lastTerm - a.lastTerm);
}

/** What the end of the file says of it; null where it is no end of a snapshot. */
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
 * Removes damaged files, newest first, but keeps the newest under another name for analysis. May be
 * repeated after a full disk has refused a part of it.
 */
export function setAside(fileSystem: FileSystem, names: readonly string[]): void {
  const [newest, ...others] = names;
  if (newest === undefined) return;
  const kept = newest + DAMAGED_SUFFIX;
  for (const name of fileSystem.list()) {
    if (others.includes(name)) fileSystem.remove(name);
    else if (name.endsWith(DAMAGED_SUFFIX) && name !== kept) fileSystem.remove(name);
  }
  if (fileSystem.exists(newest)) fileSystem.rename(newest, kept);
}

/** Removes all others. Not durably: what a crash brings back is removed at the next start. */
export function keepOnly(fileSystem: FileSystem, kept: readonly SnapshotInfo[]): void {
  const names = new Set(kept.map(snapshotName));
  for (const { name } of findSnapshots(fileSystem)) {
    if (!names.has(name)) fileSystem.remove(name);
  }
}
