/**
 * The marker file that a node writes when it detects that its state is corrupt. On the next start,
 * the node discards its state and log and fetches them from its peers. It neither votes nor counts
 * toward a quorum until its log has regained its former length. Its identity, term and vote are
 * kept.
 */
import { MalformedError } from "../../codec/byte-reader";
import { encodeRecordPayload } from "../../codec/byte-writer";
import { packFields, unpackFields } from "../../codec/field-types";
import { FatalError } from "../../model/errors";
import { type LogIndex, logIndex } from "../../model/types";
import { Segment } from "../log/segment";
import { removeSegments } from "../log/segment-list";
import type { FileSystem } from "../ports";
import { keepOnly } from "../snapshots/snapshot-file";
import { adviceForDamage, encodePreamble, readRecordFile, replaceFile } from "./data-files";
import type { HardStateFile } from "./hard-state";

const FORMAT = { magic: "BALSADST", version: 1 } as const;
export const CORRUPTION_MARKER_FILE = "distrusted.balsa";
const FILE = { name: CORRUPTION_MARKER_FILE, format: FORMAT, subject: "note" } as const;
/** Maximum length of the reason, in UTF-16 code units. */
const REASON_MAX = 4096;

export interface CorruptionMarker {
  /** The last log index. The node may have acknowledged entries up to here. */
  readonly upTo: LogIndex;
  /** A human-readable explanation. */
  readonly reason: string;
}

export function writeCorruptionMarker(
  fileSystem: FileSystem,
  { reason, upTo }: CorruptionMarker,
): void {
  const record = encodeRecordPayload(packFields([upTo, reason]));
  replaceFile(fileSystem, CORRUPTION_MARKER_FILE, [encodePreamble(FORMAT), record]);
}

/** Returns null if there is no marker. Throws `FatalError` `hard_state_corrupted`. */
export function readCorruptionMarker(fileSystem: FileSystem): CorruptionMarker | null {
  if (!fileSystem.exists(CORRUPTION_MARKER_FILE)) return null;
  const path = fileSystem.describe(CORRUPTION_MARKER_FILE);
  try {
    const reader = unpackFields(readRecordFile(fileSystem, FILE), "note");
    return { upTo: logIndex(reader.integer()), reason: reader.text(REASON_MAX) };
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    const message = `${path}: ${error.message}; this file marks the node's state as corrupt`;
    throw new FatalError("hard_state_corrupted", message, {
      file: path,
      nextStep: adviceForDamage(path),
    });
  }
}

/** Removes the marker durably. */
export function removeCorruptionMarker(fileSystem: FileSystem): void {
  if (!fileSystem.exists(CORRUPTION_MARKER_FILE)) return;
  fileSystem.remove(CORRUPTION_MARKER_FILE);
  fileSystem.syncDirectory();
}

/**
 * Discards the snapshots and the log if the marker exists. It first persists the highest index that
 * may have been acknowledged and removes the marker last, so it is safe to repeat after a crash.
 */
export function discardCorruptState(
  fileSystem: FileSystem,
  hardState: HardStateFile,
): CorruptionMarker | null {
  const marker = readCorruptionMarker(fileSystem);
  if (marker === null) return null;
  const lostUpTo = Math.max(hardState.slot.lostUpTo ?? 0, marker.upTo);
  hardState.writeNow({ lostUpTo: lostUpTo === 0 ? null : logIndex(lostUpTo) });
  keepOnly(fileSystem, []);
  removeSegments(fileSystem, Segment.openAll(fileSystem));
  fileSystem.syncDirectory();
  removeCorruptionMarker(fileSystem);
  return marker;
}
