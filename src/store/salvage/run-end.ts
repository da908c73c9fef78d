/**
 * After a destroyed block, a salvage searches for runs of adjacent records (`segment-scan.ts`). A
 * run may be a part of the log, or only a log file that a client has stored as a value. Its end
 * shows which: in the middle of a segment, only further damage can stop a real run.
 *
 *        what follows its last intact record       stopped by damage?
 *     1  [ent             the end of the file      yes
 *     2  [ent|xxxxxxxx    a damaged record         yes
 *     3  ..[entry]        an unrelated record      no, because the real log continues there
 *     4  |xxxxxxxx        a lost sector            yes
 *     5  000000|0000      unused space             no, because the zeros begin within a sector
 *
 * `|` is the boundary of a sector. A disk loses only whole sectors.
 */
import { type ByteReader, isZero } from "../../codec/byte-reader";
import { RECORD_HEADER_BYTES } from "../../codec/byte-writer";
import { findRecordStart } from "../log/record-bounds";
import { BATCH_HEADER_BYTES } from "../log/segment-format";
import type { SearchWalk } from "./record-walk";

const SECTOR_BYTES = 512;
const LENGTH_BYTES = 4;
/** `findRecordStart` recognizes a record by its first bytes, up to here. */
const RECOGNIZED_BYTES = RECORD_HEADER_BYTES + 4;

/** Returns true if damage stopped the run, so that it may be a real part of the log. */
export function endsInDamage(walk: SearchWalk, reader: ByteReader): boolean {
  const { isAfterDamage, lastFlaw, offset } = walk;
  const isFileCut = offset + BATCH_HEADER_BYTES > reader.bytes.length;
  if (isFileCut) return true; // Case 1.
  if (isAfterDamage) return true; // Case 2, where the walk has passed the record.
  const nextRecord = findRecordStart(reader, offset, offset + SECTOR_BYTES - RECORD_HEADER_BYTES);
  const isAtDamagedRecord = nextRecord === offset && !lastFlaw?.isMisplaced;
  if (isAtDamagedRecord) return true; // Case 2, where it has stopped before the record.
  if (nextRecord !== null) return false; // Case 3.
  return isAtLostSector(reader, offset); // Case 4 if true, and otherwise case 5.
}

/** Whether a destroyed sector can explain that no record is recognizable at `offset`. */
function isAtLostSector(reader: ByteReader, offset: number): boolean {
  const sectorStart = offset - (offset % SECTOR_BYTES);
  // This sector may be lost if it begins here, or within zeros that end the previous record.
  if (isZero(reader.bytes.subarray(sectorStart, offset), 0)) return true;
  // Otherwise the next sector must be lost, with too little of the record before it to recognize.
  const survivingBytes = sectorStart + SECTOR_BYTES - offset;
  if (survivingBytes >= RECOGNIZED_BYTES) return false;
  // A record begins with its length, which is never 0.
  const hasWholeLength = survivingBytes >= LENGTH_BYTES;
  return !hasWholeLength || reader.view.getUint32(offset) > 0;
}
