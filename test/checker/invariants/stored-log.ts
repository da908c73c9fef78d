/** Parses the log directly from the bytes on a disk. */
import { ByteReader, isZero } from "../../../src/codec/byte-reader";
import type { SimulatedDisk } from "../../../src/simulation/disk/disk";
import { HARD_STATE_FILE, MARK_OFFSET, slotOffset } from "../../../src/store/directory/hard-state";
import { decodeMark, decodeSlot } from "../../../src/store/directory/hard-state-slot";
import { FIRST_BATCH_OFFSET, readBatchHeader } from "../../../src/store/log/segment-format";

/** Upper bound on the size of a record. */
const RECORD_BYTES_MAX = 128;

export const isSegment = (name: string): boolean => name.startsWith("log-");

/** The names of a disk's segments, oldest first. A longer name has a higher number. */
export const listSegments = (disk: SimulatedDisk): readonly string[] =>
  disk
    .list()
    .filter(isSegment)
    .sort((a, b) => a.length - b.length);

/** The intact records of one segment. */
export interface StoredSegment {
  /** Byte offsets of the record boundaries. */
  readonly borders: readonly number[];
  /** Number of its last batch; 0 where it has none. */
  readonly lastBatch: number;
  /** Whether nonzero bytes follow the last record. */
  readonly isDamaged: boolean;
}

export function readSegment(bytes: Uint8Array): StoredSegment {
  const reader = new ByteReader("log", bytes);
  const borders: number[] = [];
  let lastBatch = 0;
  let at = Math.min(FIRST_BATCH_OFFSET, bytes.length);
  for (; reader.checkRecord(at) === "intact"; at = reader.recordEnd(at)) {
    borders.push(at);
    lastBatch = readBatchHeader(reader, at)?.number ?? lastBatch;
  }
  return { borders: [...borders, at], lastBatch, isDamaged: !isZero(bytes, at) };
}

const contentsOf = (disk: SimulatedDisk, name: string): Uint8Array =>
  disk.file(name).read(0, disk.file(name).size);

/** The newest segment; null on a disk without a log. */
export function newestSegment(disk: SimulatedDisk): (StoredSegment & { name: string }) | null {
  const name = listSegments(disk).at(-1);
  return name === undefined ? null : { ...readSegment(contentsOf(disk, name)), name };
}

/** Number of the last batch of the whole log; 0 where there is none. */
export function lastBatchOf(disk: SimulatedDisk): number {
  for (const name of listSegments(disk).toReversed()) {
    const { lastBatch } = readSegment(contentsOf(disk, name));
    if (lastBatch > 0) return lastBatch;
  }
  return 0;
}

/** Whether the newest mark in the hard state file is unsynced. */
export const isMarkLoose = (disk: SimulatedDisk): boolean =>
  markedBatchOf(disk) > markedBatchOf(disk.durableCopy());

/** The last batch that the mark beside the hard state covers. */
export function markedBatchOf(disk: SimulatedDisk): number {
  if (!disk.has(HARD_STATE_FILE)) return 0;
  const file = disk.file(HARD_STATE_FILE);
  const slots = [0, 1].map((position) =>
    decodeSlot(file.read(slotOffset(position), RECORD_BYTES_MAX)),
  );
  const newest = Math.max(...slots.map((slot) => slot?.sequence ?? 0));
  const slot = slots.find((other) => other?.sequence === newest);
  if (!slot) return 0;
  const mark = decodeMark(file.read(MARK_OFFSET, RECORD_BYTES_MAX), slot.incarnation);
  return Math.max(slot.mark.batch, mark?.batch ?? 0);
}
