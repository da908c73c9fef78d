/** Reads a data directory on a failing disk, and collects the damage that its readers find. */

import { messageOf } from "../../base/thrown";
import { FatalError } from "../../model/errors";
import { DanglingLinkError, isDiskError } from "../directory/data-files";
import { type ReadableFile, type ReadableFiles, SnapshotDamagedError } from "../ports";

export interface Damage {
  /** The path of the file, or of the directory if files are missing. */
  readonly file: string;
  readonly problem: string;
}

/** The kernel fails the read of a whole page if one of its sectors is bad. */
export const BLOCK_BYTES = 4096;

export class DamagedDirectory implements ReadableFiles {
  /** The first problem of each file, by its name. */
  readonly #problems = new Map<string, string>();

  constructor(private readonly files: ReadableFiles) {}

  get damage(): readonly Damage[] {
    return [...this.#problems].map(([name, problem]) => ({ file: this.describe(name), problem }));
  }

  list(): readonly string[] {
    return this.files.list();
  }

  exists(name: string): boolean {
    return this.files.exists(name);
  }

  describe(name: string): string {
    return this.files.describe(name);
  }

  /** Opens a file whose unreadable blocks read as zeros. */
  open(name: string): ReadableFile {
    const file = this.files.open(name, { create: false });
    return {
      size: () => file.size(),
      read: (position, length) => this.#read(name, file, position, length),
      close: () => file.close(),
    };
  }

  /** Returns no bytes if the disk cannot open the file. */
  readFile(name: string, start = 0, end?: number): Uint8Array {
    const file = this.tolerate(name, () => this.open(name));
    if (file === null) return new Uint8Array();
    try {
      return file.read(start, (end ?? file.size()) - start);
    } finally {
      file.close();
    }
  }

  /** The empty name stands for the directory. */
  report(name: string, problem: string): void {
    if (!this.#problems.has(name)) this.#problems.set(name, problem);
  }

  /** Returns the result of `read`, or null if that finds the file missing or damaged. */
  tolerate<Result>(name: string, read: () => Result): Result | null {
    try {
      return read();
    } catch (error) {
      if (isDamage(error)) this.report(name, error.message.replace(`${this.describe(name)}: `, ""));
      else if (!this.list().includes(name)) this.report(name, "the file is missing");
      else throw error;
      return null;
    }
  }

  #read(name: string, file: ReadableFile, position: number, length: number): Uint8Array {
    try {
      return file.read(position, length);
    } catch {
      return this.#readBlocks(name, file, position, Math.min(position + length, file.size()));
    }
  }

  #readBlocks(name: string, file: ReadableFile, start: number, end: number): Uint8Array {
    const bytes = new Uint8Array(Math.max(0, end - start));
    for (let offset = start; offset < end;) {
      const length = Math.min(BLOCK_BYTES - (offset % BLOCK_BYTES), end - offset);
      try {
        bytes.set(file.read(offset, length), offset - start);
      } catch (error) {
        const cause = messageOf(error);
        this.report(name, `unreadable at byte ${offset} (${cause})`);
      }
      offset += length;
    }
    return bytes;
  }
}

const isDamage = (error: unknown): error is Error =>
  error instanceof FatalError ||
  error instanceof SnapshotDamagedError ||
  error instanceof DanglingLinkError ||
  isDiskError(error);
