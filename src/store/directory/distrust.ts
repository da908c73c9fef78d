/**
 * The note of a node whose state was found to be wrong. The next start discards state and log, as
 * if the disk had lost them, and gets both from the others; until its log is as long as it was, the
 * node gives no vote and does not count. Identity, term and vote stay.
 */
import { MalformedError } from "../../codec/byte-reader";
import { recordOf } from "../../codec/byte-writer";
import { packFields, unpackFields } from "../../codec/field-types";
import { FatalError } from "../../model/errors";
import { type LogIndex, logIndex } from "../../model/types";
import { Segment } from "../log/segment";
import { removeSegments } from "../log/segment-run";
import type { FileSystem } from "../ports";
import { keepOnly } from "../snapshots/snapshot-file";
import { encodePreamble, REPLACE_THIS_NODE, readRecordFile, replaceFile } from "./data-files";
import type { HardStateFile } from "./hard-state";

const FORMAT = { magic: "BALSADST", version: 1 } as const;
export const DISTRUST_FILE = "distrusted.balsa";
const FILE = { name: DISTRUST_FILE, format: FORMAT, subject: "note" } as const;
/** Units: UTF-16 units. */
const REASON_MAX = 4096;

export interface Distrust {
  /** The end of the log: the node may have acknowledged entries up to here. */
  readonly upTo: LogIndex;
  /** For people. */
  readonly reason: string;
}

export function writeDistrust(fileSystem: FileSystem, { reason, upTo }: Distrust): void {
  const record = recordOf(packFields([upTo, reason]));
  replaceFile(fileSystem, DISTRUST_FILE, [encodePreamble(FORMAT), record]);
}

/** null where the state is trusted. Errors: `FatalError` `hard_state_corrupted`. */
export function readDistrust(fileSystem: FileSystem): Distrust | null {
  if (!fileSystem.exists(DISTRUST_FILE)) return null;
  const path = fileSystem.describe(DISTRUST_FILE);
  try {
    const reader = unpackFields(readRecordFile(fileSystem, FILE), "note");
    return { upTo: logIndex(reader.integer()), reason: reader.text(REASON_MAX) };
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    const message = `${path}: ${error.message}, and the state beside it is wrong`;
    throw new FatalError("hard_state_corrupted", message, {
      file: path,
      nextStep: REPLACE_THIS_NODE,
    });
  }
}

/** From now on the state is trusted again. */
export function removeDistrust(fileSystem: FileSystem): void {
  if (!fileSystem.exists(DISTRUST_FILE)) return;
  fileSystem.remove(DISTRUST_FILE);
  fileSystem.syncDirectory();
}

/**
 * Discards what is distrusted. First it is durable what may have been acknowledged, last goes the
 * note: a start that is cut short in between begins again here.
 */
export function discardDistrusted(
  fileSystem: FileSystem,
  hardState: HardStateFile,
): Distrust | null {
  const distrust = readDistrust(fileSystem);
  if (distrust === null) return null;
  const forgottenUpTo = Math.max(hardState.slot.forgottenUpTo ?? 0, distrust.upTo);
  hardState.writeNow({ forgottenUpTo: forgottenUpTo === 0 ? null : logIndex(forgottenUpTo) });
  keepOnly(fileSystem, []);
  removeSegments(fileSystem, Segment.openAll(fileSystem));
  fileSystem.syncDirectory();
  removeDistrust(fileSystem);
  return distrust;
}
