/**
 * Takes a backup out of the compressed files and archives that backup tools store. The first bytes
 * of a file decide how it is read, not its name. No name from an archive is used as a path.
 */
import type { Transform } from "node:stream";
import { createGunzip, createInflate, createZstdDecompress } from "node:zlib";
import { escapeControls } from "../../base/control-characters";
import { messageOf } from "../../base/thrown";
import { type ScratchFile, type SourceFile, writeScratchFile } from "../scratch-file";
import { CHUNK_BYTES, decompress, type Member } from "./members";

/** Enough for a compressed file in a compressed archive. */
export const PACKING_LAYERS_MAX = 3;
/** Far more than fits into a node's memory. */
export const UNPACKED_BYTES_MAX = 256 * 1024 ** 3;
/** How much of a file identifies it. */
const START_BYTES = 512;
const SHOWN_NAMES_MAX = 5;
const SHOWN_NAME_LENGTH_MAX = 200;
/** Only the name can tell an encrypted backup from an encrypted key. */
const BACKUP_NAME = /(\.backup|\.db|snapshot)[^/]*$/;
const UNKNOWN_FORMAT =
  "it is neither a backup nor an etcd snapshot; it may be damaged, encrypted, or compressed in " +
  "an unknown format";

/** The file was read, and is known to contain no backup. */
class NoBackupError extends Error {}

interface Packing {
  readonly name: string;
  /** Matches the first bytes in hexadecimal. */
  readonly hex?: RegExp;
  /** Matches the same bytes as Latin-1. One of the two patterns must match. */
  readonly text?: RegExp;
  /** Missing for a packing that Balsa only recognizes. */
  readonly list?: (file: SourceFile) => Promise<readonly Member[]>;
}

const compressed =
  (createDecoder: (options: { chunkSize: number }) => Transform) =>
  async (file: SourceFile): Promise<readonly Member[]> => [
    { name: "", chunks: () => decompress(file, createDecoder({ chunkSize: CHUNK_BYTES })) },
  ];

// A node starts faster without the libraries of these readers.
const listTar = async (file: SourceFile) => (await import("./tar")).listTar(file);
const listZip = async (file: SourceFile) => (await import("./zip")).listZip(file);

/** A tar archive starts with a file's name, which could look like anything, so it comes first. */
const PACKINGS: readonly Packing[] = [
  { name: "tar", text: /^.{257}ustar/s, list: listTar },
  { name: "gzip", hex: /^1f8b/, list: compressed(createGunzip) },
  { name: "zlib", hex: /^78(01|5e|9c|da)/, list: compressed(createInflate) },
  { name: "zstd", hex: /^(28b52ffd|5.2a4d18)/, list: compressed(createZstdDecompress) },
  { name: "zip", hex: /^504b(0304|0506)/, list: listZip },
  { name: "xz", hex: /^fd377a585a00/ },
  { name: "bzip2", text: /^BZh/ },
  { name: "lz4", hex: /^(04224d18|02214c18)/ },
  { name: "7z", hex: /^377abcaf271c/ },
  { name: "compress", hex: /^1f9d/ },
  { name: "snappy", hex: /^ff060000(734e61507059|53327354774f)/ },
  { name: "age encryption", text: /^(age-encryption\.org\/|-----BEGIN AGE)/ },
  { name: "OpenSSL encryption", text: /^Salted__/ },
  { name: "PGP encryption", hex: /^(8c0d04|84..03|85....03)/, text: /^-----BEGIN PGP/ },
];

function findPacking(start: Uint8Array): Packing | undefined {
  const bytes = Buffer.from(start);
  const [hex, text] = [bytes.toString("hex"), bytes.toString("latin1")];
  return PACKINGS.find((packing) => packing.hex?.test(hex) || packing.text?.test(text));
}

export interface UnpackOptions {
  /** Holds the unpacked copy. */
  readonly folder: string;
  /** Whether a file that starts with these bytes is a backup. */
  readonly isBackup: (start: Uint8Array) => boolean;
  /** Throws if the archive must not be used. */
  readonly checkNames: (names: readonly string[]) => void;
  /** It may throw to abort the work. */
  readonly onProgress: (bytes: number) => void;
  readonly bytesMax?: number;
}

/** Returns `file` itself unless it is packed. It takes over the duty to dispose of `file`. */
export async function unpack(
  file: ScratchFile,
  options: UnpackOptions,
  outerLayers = 0,
): Promise<ScratchFile> {
  let current = file;
  try {
    for (let layers = outerLayers; ; layers++) {
      const start = current.read(0, START_BYTES);
      if (options.isBackup(start)) return current;
      const packing = findPacking(start);
      // The loader of backups reports a file that is cut off.
      if (packing === undefined && start.length < START_BYTES) return current;
      if (packing === undefined) throw new NoBackupError(UNKNOWN_FORMAT);
      if (layers === PACKING_LAYERS_MAX) throw new Error(`it is packed over ${layers} times`);
      current = await unpackLayer(current, packing, options, layers + 1);
    }
  } catch (error) {
    await current[Symbol.asyncDispose]();
    throw error;
  }
}

async function unpackLayer(
  file: ScratchFile,
  { list, name }: Packing,
  options: UnpackOptions,
  layers: number,
): Promise<ScratchFile> {
  if (list === undefined) throw new Error(`Balsa does not read ${name}; unpack the file first`);
  const { bytesMax = UNPACKED_BYTES_MAX, folder, onProgress } = options;
  const onGrown = (bytes: number, freeBytes: number) => {
    // The rest is for the restore itself, and for other users of the disk.
    const limit = Math.floor(Math.min(bytesMax, freeBytes / 2));
    if (bytes > limit)
      throw new Error(`it needs more than the ${limit} bytes allowed in ${folder}`);
    onProgress(bytes);
  };
  const copyOf = (member: Member) =>
    writeScratchFile(member.chunks(), { folder, onGrown, path: file.path });
  const mayHoldBackup = async (member: Member) => {
    try {
      await using contents = await unpack(await copyOf(member), options, layers);
      return options.isBackup(contents.read(0, START_BYTES));
    } catch (error) {
      if (error instanceof Error && (error.cause ?? error) instanceof NoBackupError) return false;
      // A member that cannot be unpacked may be the backup that the operator wants.
      return true;
    }
  };
  try {
    const member = await chooseMember(await list(file), options, mayHoldBackup);
    if (member.inPlace) return { ...file, ...member.inPlace };
    const copy = await copyOf(member);
    await file[Symbol.asyncDispose]();
    return copy;
  } catch (error) {
    throw new Error(`${name}: ${messageOf(error)}`, { cause: error });
  }
}

/** An archive may also hold certificates and manifests, and those can be packed too. */
async function chooseMember(
  members: readonly Member[],
  options: UnpackOptions,
  mayHoldBackup: (packed: Member) => Promise<boolean>,
): Promise<Member> {
  options.checkNames(members.map(({ name }) => name));
  const backups: Member[] = [];
  const packed: Member[] = [];
  const unreadable: Member[] = [];
  for (const member of members) {
    const start = await readStart(member);
    if (options.isBackup(start)) backups.push(member);
    else if (findPacking(start)?.list) packed.push(member);
    else if (findPacking(start)) unreadable.push(member);
  }
  // A single backup would be chosen silently, so a packed one beside it must be found. Without a
  // backup, every packed member is a candidate anyway. With several, the choice already fails.
  if (backups.length === 1) {
    for (const member of packed) if (await mayHoldBackup(member)) backups.push(member);
    backups.push(...unreadable.filter(({ name }) => BACKUP_NAME.test(name)));
  }
  const candidates = backups.length > 0 ? backups : [...packed, ...unreadable];
  const [chosen] = candidates;
  if (chosen === undefined) {
    throw new NoBackupError(`it contains no backup and no etcd snapshot${showNames(members)}`);
  }
  if (candidates.length === 1) return chosen;
  throw new Error(`it contains several candidates${showNames(candidates)}; unpack the right one`);
}

async function readStart(member: Member): Promise<Uint8Array> {
  let start = Buffer.alloc(0);
  for await (const chunk of member.chunks()) {
    start = Buffer.concat([start, chunk.subarray(0, START_BYTES - start.length)]);
    if (start.length === START_BYTES) break;
  }
  return start;
}

function showNames(members: readonly Member[]): string {
  const names = members.map(({ name }) => name).filter((name) => name !== "");
  const shown = names
    .slice(0, SHOWN_NAMES_MAX)
    .map((name) => escapeControls(name.slice(0, SHOWN_NAME_LENGTH_MAX)));
  if (names.length > shown.length) shown.push("…");
  return shown.length === 0 ? "" : ` (${shown.join(", ")})`;
}
