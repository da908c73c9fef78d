/** The store's file system on a real directory, by `node:fs`. */
import {
  closeSync,
  existsSync,
  fdatasync,
  fdatasyncSync,
  fstatSync,
  fsyncSync,
  mkdirSync,
  openSync,
  readdirSync,
  readSync,
  renameSync,
  unlinkSync,
  writeSync,
} from "node:fs";
import { dirname, join, resolve } from "node:path";
import { assert } from "../base/assert";
import { StartupError } from "../model/errors";
import { adviceOn, temporaryName } from "../store/directory/data-files";
import { type File, type FileSystem, NoSpaceError } from "../store/ports";
import type { SnapshotSource } from "../store/snapshots/snapshot-loader";
import { type DirectoryLock, lockDirectory } from "./directory-lock";
import { withOwnFiles } from "./open-files";

const LOCK_FILE = "lock";
const TRIAL_FILE = temporaryName("trial");
/** Files hold all keys and values, which are not for other users of the machine. */
const FILE_MODE = 0o600;
const FOLDER_MODE = 0o700;

const messageOf = (error: unknown): string => String(error).replace(/^Error: /, "");

/** Opens a data directory, which is created, durably, where it does not exist. */
export class DataDirectory implements FileSystem {
  readonly #path: string;
  #lock: DirectoryLock | null = null;

  constructor(path: string) {
    this.#path = resolve(path);
    createDirectory(this.#path);
  }

  lock(): void {
    assert(this.#lock === null, "the directory is locked once");
    this.#lock = withSpace(() => lockDirectory(this.describe(LOCK_FILE)));
    try {
      this.#tryToMakeFile();
    } catch (error) {
      this.unlock();
      throw error;
    }
  }

  /** A node makes its next segment or snapshot only after a while, and must not fail so late. */
  #tryToMakeFile(): void {
    try {
      this.open(TRIAL_FILE, { create: true }).close();
      this.remove(TRIAL_FILE);
    } catch (error) {
      // A node starts on a full disk, too.
      if (!(error instanceof NoSpaceError)) throw error;
    }
  }

  unlock(): void {
    this.#lock?.release();
    this.#lock = null;
  }

  list(): readonly string[] {
    return withOwnFiles(() => readdirSync(this.#path, { withFileTypes: true }))
      .filter((entry) => entry.isFile())
      .map((entry) => entry.name)
      .sort();
  }

  exists(name: string): boolean {
    return existsSync(this.describe(name));
  }

  open(name: string, options: { readonly create: boolean }): File {
    const path = this.describe(name);
    const isNew = options.create && !existsSync(path);
    const open = () => openSync(path, isNew ? "wx+" : "r+", FILE_MODE);
    return new OpenFile(withSpace(() => withOwnFiles(open)));
  }

  rename(from: string, to: string): void {
    withSpace(() => renameSync(this.describe(from), this.describe(to)));
  }

  remove(name: string): void {
    unlinkSync(this.describe(name));
  }

  syncDirectory(): void {
    syncDirectory(this.#path);
  }

  describe(name: string): string {
    return join(this.#path, name);
  }
}

/**
 * A backup somewhere on this machine, opened when it is first looked at: a later start names it
 * still and needs it no more. Errors: `StartupError` `data_unreadable`.
 */
export function backupFile(path: string): SnapshotSource {
  let file: OpenFile | null = null;
  const open = (): OpenFile => {
    try {
      file ??= new OpenFile(openSync(path, "r"));
      return file;
    } catch (error) {
      throw new StartupError(
        "data_unreadable",
        `--restore ${path} cannot be read: ${messageOf(error)}`,
      );
    }
  };
  return {
    path,
    size: () => open().size(),
    read: (position, length) => open().read(position, length),
  };
}

class OpenFile implements File {
  constructor(private readonly descriptor: number) {}

  size(): number {
    return fstatSync(this.descriptor).size;
  }

  read(position: number, length: number): Uint8Array {
    const bytes = new Uint8Array(Math.max(0, Math.min(length, this.size() - position)));
    for (let read = 0; read < bytes.length; ) {
      const count = readSync(this.descriptor, bytes, read, bytes.length - read, position + read);
      if (count === 0) return bytes.subarray(0, read);
      read += count;
    }
    return bytes;
  }

  write(position: number, bytes: Uint8Array): void {
    for (let written = 0; written < bytes.length; ) {
      const left = bytes.length - written;
      const write = () => writeSync(this.descriptor, bytes, written, left, position + written);
      const taken = withSpace(write);
      // A disk that takes nothing and names no reason is full for all we can tell.
      if (taken === 0) throw new NoSpaceError("the disk took no more bytes");
      written += taken;
    }
  }

  dataSync(): void {
    withSpace(() => fdatasyncSync(this.descriptor));
  }

  startDataSync(done: (error: Error | null) => void): void {
    fdatasync(this.descriptor, (error) => done(error ? typed(error) : null));
  }

  close(): void {
    closeSync(this.descriptor);
  }
}

/** Makes every folder down to `path`, each name durable in its parent. */
function createDirectory(path: string): void {
  let first: string | undefined;
  try {
    const firstParent = mkdirSync(dirname(path), { recursive: true });
    const own = mkdirSync(path, { recursive: true, mode: FOLDER_MODE });
    first = firstParent ?? own;
  } catch (error) {
    const what = `${path} cannot be made a data directory: ${messageOf(error)}`;
    const advice = adviceOn(error) ?? "name another with --data";
    throw new StartupError("data_unreadable", `${what}; ${advice}`);
  }
  if (first === undefined) return;
  for (let created = path; ; created = dirname(created)) {
    syncDirectory(dirname(created));
    if (created === first) return;
  }
}

function syncDirectory(path: string): void {
  const descriptor = withOwnFiles(() => openSync(path, "r"));
  try {
    fsyncSync(descriptor);
  } finally {
    closeSync(descriptor);
  }
}

/** Runs `work`, telling a full disk from every other fault. Errors: `NoSpaceError`. */
function withSpace<Result>(work: () => Result): Result {
  try {
    return work();
  } catch (error) {
    throw typed(error);
  }
}

function typed<Thrown>(error: Thrown): Thrown | NoSpaceError {
  const code = error instanceof Error && "code" in error ? error.code : null;
  return code === "ENOSPC" || code === "EDQUOT" ? new NoSpaceError(String(error)) : error;
}
