/** What all files of a data directory share: how they begin, are replaced, and fail. */

import { crc32 } from "../../base/crc32";
import { ByteReader, MalformedError, viewOf } from "../../codec/byte-reader";
import { RECORD_HEADER_BYTES } from "../../codec/byte-writer";
import { FatalError, StartupError } from "../../model/errors";
import type { File, FileSystem } from "../ports";

const TEMPORARY_SUFFIX = ".tmp";
const ZEROS = new Uint8Array(256 * 1024);

/** Writes zeros from `position` up to, excluding, `end`. Errors: as `File.write`. */
export function writeZeros(file: File, position: number, end: number): void {
  for (let at = position; at < end; at += ZEROS.length) {
    file.write(at, ZEROS.subarray(0, Math.min(ZEROS.length, end - at)));
  }
}

export const temporaryName = (name: string): string => name + TEMPORARY_SUFFIX;

/** Creates or replaces `name` durably and at once: after a crash it is the old or the new one. */
export function replaceFile(
  fileSystem: FileSystem,
  name: string,
  pieces: Iterable<Uint8Array>,
): void {
  const temporary = temporaryName(name);
  const file = fileSystem.open(temporary, { create: true });
  try {
    let length = 0;
    for (const piece of pieces) {
      file.write(length, piece);
      length += piece.length;
    }
    file.dataSync();
  } finally {
    file.close();
  }
  fileSystem.rename(temporary, name);
  fileSystem.syncDirectory();
}

/** Removes what a crash left half written. */
export function removeTemporaryFiles(fileSystem: FileSystem): void {
  for (const name of fileSystem.list()) {
    if (name.endsWith(TEMPORARY_SUFFIX)) fileSystem.remove(name);
  }
}

/** Units: bytes. */
export const PREAMBLE_BYTES = 16;
const MAGIC_LETTERS = 8;

export interface FileFormat {
  /** Eight ASCII letters. */
  readonly magic: string;
  readonly version: number;
}

export function encodePreamble(format: FileFormat): Uint8Array {
  const bytes = new Uint8Array(PREAMBLE_BYTES);
  bytes.set(new TextEncoder().encode(format.magic));
  const view = new DataView(bytes.buffer);
  view.setUint32(MAGIC_LETTERS, format.version);
  view.setUint32(MAGIC_LETTERS + 4, crc32(bytes.subarray(0, MAGIC_LETTERS + 4)));
  return bytes;
}

/**
 * Whether `bytes` begin with the preamble of `format`, or of one of its `earlier` versions.
 * Errors: `StartupError` `data_unreadable` when they were written by another version, which we must
 * not take for damage.
 */
export function hasPreamble(
  bytes: Uint8Array,
  format: FileFormat,
  path: string,
  earlier: readonly number[] = [],
): boolean {
  if (bytes.length < PREAMBLE_BYTES) return false;
  const view = viewOf(bytes);
  const checksum = view.getUint32(MAGIC_LETTERS + 4);
  if (crc32(bytes.subarray(0, MAGIC_LETTERS + 4)) !== checksum) return false;
  if (new TextDecoder().decode(bytes.subarray(0, MAGIC_LETTERS)) !== format.magic) return false;
  const version = view.getUint32(MAGIC_LETTERS);
  if (version === format.version || earlier.includes(version)) return true;
  throw new StartupError(
    "data_unreadable",
    `${path} has format ${version}, this version of Balsa reads ${format.version}: start the ` +
      "version that wrote it",
  );
}

interface RecordFile {
  readonly name: string;
  readonly format: FileFormat;
  /** What it holds, for errors. */
  readonly subject: string;
}

/**
 * The payload of a file that is one record. Errors: `MalformedError` where it is damaged, and those
 * of `hasPreamble`.
 */
export function readRecordFile(
  fileSystem: FileSystem,
  { format, name, subject }: RecordFile,
): Uint8Array {
  const file = fileSystem.open(name, { create: false });
  const bytes = file.read(0, file.size());
  file.close();
  if (!hasPreamble(bytes, format, fileSystem.describe(name))) {
    throw new MalformedError(subject, "no preamble");
  }
  if (new ByteReader("log", bytes).checkRecord(PREAMBLE_BYTES) !== "intact") {
    throw new MalformedError(subject, "the checksum does not hold");
  }
  return bytes.subarray(PREAMBLE_BYTES + RECORD_HEADER_BYTES);
}

/**
 * After a failed sync the kernel may have dropped what was written while still showing it to
 * readers, and a second sync "succeeds": only a restart, which reads and rewrites, is safe.
 */
export const syncFailed = (path: string, cause: unknown): FatalError =>
  new FatalError("fsync_failed", `${path}: the disk could not make written bytes durable`, {
    file: path,
    nextStep: "check the disk and the kernel's log (dmesg), then start the node again",
    cause,
  });

export function writeFailed(path: string, cause: unknown): FatalError {
  const advice = adviceOn(cause) ?? "check the disk, its mount options and its permissions";
  return new FatalError("write_failed", `${path}: the disk refused a write: ${cause}`, {
    file: path,
    nextStep: `${advice}, then start the node again`,
    cause,
  });
}

/** What to do about damage that no restart mends: the cluster still holds the data. */
export const REPLACE_THIS_NODE =
  "keep this data directory for analysis, remove the node from the cluster and add a new one " +
  "under a new id: the other nodes hold what was acknowledged";

const ALLOW = "let the user that runs this node read and write it";
const NAME_A_FOLDER = "name a folder with --data, not a file";
const LOCK_ELSEWHERE =
  "its file system cannot lock files: name a --data directory on a local disk, or mount with locks";

const ADVICE: Readonly<Record<string, string>> = {
  EACCES: ALLOW,
  EPERM: ALLOW,
  EROFS: "mount its file system for writing",
  ENOENT: "bring back the folder, which was deleted or moved",
  EEXIST: NAME_A_FOLDER,
  ENOTDIR: NAME_A_FOLDER,
  EISDIR: "move away the folder that stands where a file belongs",
  EMFILE: "raise the limit of open files (ulimit -Hn)",
  ENFILE: "raise the system's limit of open files (on Linux: fs.file-max)",
  EIO: "check the disk and the kernel's log (dmesg)",
  ENOLCK: "start the lock service of its network file system, or name a --data directory elsewhere",
  ENOTSUP: LOCK_ELSEWHERE,
  EOPNOTSUPP: LOCK_ELSEWHERE,
  ENOSYS: LOCK_ELSEWHERE,
};

/** The next step for an error's code, such as `EROFS`; null for one that says nothing. */
export const adviceOnCode = (code: string): string | null => ADVICE[code] ?? null;

export const adviceOn = (error: unknown): string | null =>
  error instanceof Error && "code" in error ? adviceOnCode(String(error.code)) : null;
