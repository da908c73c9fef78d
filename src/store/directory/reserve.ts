/**
 * Reserves disk space in a zero-filled file. When the disk is full, the file is removed so that
 * deletes, no-ops and configuration entries can still be written. Sets are rejected until the file
 * has been recreated. Kept files give way first, so the reserve is in use only once they are gone.
 */

import type { FatalError } from "../../model/errors";
import { type File, type FileSystem, NoSpaceError } from "../ports";
import { syncFailed, temporaryName, writeFailed, writeZeros } from "./data-files";

export const RESERVE_FILE = "reserve.balsa";
const TEMPORARY = temporaryName(RESERVE_FILE);

/** Runs `work`. On `NoSpaceError`, runs it again as long as `release` frees any space. */
export function withReserve<Result>(release: () => boolean, work: () => Result): Result {
  for (;;) {
    try {
      return work();
    } catch (error) {
      if (!(error instanceof NoSpaceError) || !release()) throw error;
    }
  }
}

export class Reserve {
  #isAllocated: boolean;
  /** The new reserve file while it is being synced. */
  #restoring: File | null = null;

  constructor(
    private readonly fileSystem: FileSystem,
    private readonly bytes: number,
    private readonly onFatal: (error: FatalError) => void,
    /** Called when the reserve is released because the disk is full. */
    private readonly onSpent: () => void = () => {},
    /** Deletes some kept files. Returns false if there are none. */
    private readonly freeKept: () => boolean = () => false,
  ) {
    // The file is renamed only once it is durable, so it is complete if it exists.
    this.#isAllocated = fileSystem.exists(RESERVE_FILE);
  }

  /** Releases the reserve before the store is open. Returns false if there is none. */
  static drop(fileSystem: FileSystem): boolean {
    if (!fileSystem.exists(RESERVE_FILE)) return false;
    fileSystem.remove(RESERVE_FILE);
    // Some file systems free the blocks of a removed file only with its directory's sync.
    fileSystem.syncDirectory();
    return true;
  }

  /** Whether the full reserve is allocated. */
  get isAllocated(): boolean {
    return this.#isAllocated;
  }

  /** Frees kept files, or else the reserved space. Returns false if there was neither. */
  release(): boolean {
    if (this.freeKept() || this.#cancel()) return true;
    if (!this.#isAllocated) return false;
    this.#isAllocated = false;
    const isFreed = Reserve.drop(this.fileSystem);
    this.onSpent();
    return isFreed;
  }

  /** Recreates the reserve if the disk has space. It writes at once and syncs in the background. */
  restore(): void {
    if (this.#isAllocated || this.#restoring) return;
    const file = this.#fill();
    if (!file) return;
    this.#restoring = file;
    file.startDataSync((error) => {
      if (this.#restoring !== file) return;
      if (error instanceof NoSpaceError) {
        this.#cancel();
        this.#freeKeptOrFail();
        return;
      }
      if (error) {
        this.onFatal(syncFailed(this.fileSystem.describe(TEMPORARY), error));
        return;
      }
      this.#publishOrFail(file);
    });
  }

  /** The synchronous form of `restore`, for startup. */
  restoreNow(): void {
    if (this.#isAllocated) return;
    const file = this.#fill();
    if (!file) return;
    this.#restoring = file;
    try {
      file.dataSync();
      this.#publish(file);
    } catch (error) {
      if (!(error instanceof NoSpaceError)) throw error;
      this.#cancel();
    }
  }

  close(): void {
    this.#cancel();
  }

  #fill(): File | null {
    let file: File | null = null;
    try {
      file = this.fileSystem.open(TEMPORARY, { create: true });
      writeZeros(file, 0, this.bytes);
      return file;
    } catch (error) {
      file?.close();
      if (this.fileSystem.exists(TEMPORARY)) this.fileSystem.remove(TEMPORARY);
      if (!(error instanceof NoSpaceError)) throw error;
      return this.freeKept() ? this.#fill() : null;
    }
  }

  /** Frees space for the next `restore` if the file system reports a full disk only in syncs. */
  #freeKeptOrFail(): void {
    try {
      this.freeKept();
    } catch (error) {
      this.onFatal(writeFailed(this.fileSystem.describe(""), error));
    }
  }

  /** Reports errors to `onFatal`, because a background task has no caller to catch them. */
  #publishOrFail(file: File): void {
    try {
      this.#publish(file);
    } catch (error) {
      if (error instanceof NoSpaceError) this.#cancel();
      else this.onFatal(writeFailed(this.fileSystem.describe(RESERVE_FILE), error));
    }
  }

  #publish(file: File): void {
    this.fileSystem.rename(TEMPORARY, RESERVE_FILE);
    // The temporary file is gone, so there is nothing left to cancel if the sync fails.
    file.close();
    this.#restoring = null;
    this.fileSystem.syncDirectory();
    this.#isAllocated = true;
  }

  /**
   * Cancels a running `restore`. Returns false if there was none. It does not wait for the sync,
   * because an open file keeps its space. The result of that sync is ignored.
   */
  #cancel(): boolean {
    if (!this.#restoring) return false;
    this.#restoring.close();
    this.#restoring = null;
    this.fileSystem.remove(TEMPORARY);
    return true;
  }
}
