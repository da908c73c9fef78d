/** The records of the hard state file and their encoding. */

import { ByteReader } from "../../codec/byte-reader";
import { encodeNumberRecord, RECORD_HEADER_BYTES } from "../../codec/byte-writer";
import {
  type HardState,
  type Incarnation,
  incarnation,
  type LogIndex,
  logIndex,
  nodeId,
  term,
} from "../../model/types";

/** Records that the log was durable through batch number `batch`, whose last entry is `index`. */
export interface DurableMark {
  readonly batch: number;
  readonly index: LogIndex;
}

export interface Slot {
  /** Incremented on every change. The intact slot with the higher sequence is the current one. */
  readonly sequence: number;
  readonly hardState: HardState;
  /** The incarnation of the last start, or 0 before the first. */
  readonly incarnation: Incarnation;
  readonly mark: DurableMark;
  /** See `Recovered.lostUpTo`. It is kept across restarts until the log reaches this index. */
  readonly lostUpTo: LogIndex | null;
}

export const initialSlot: Slot = {
  sequence: 1,
  hardState: { term: term(0), votedFor: null },
  incarnation: incarnation(0),
  mark: { batch: 0, index: logIndex(0) },
  lostUpTo: null,
};

const SLOT_FIELDS = 7;
const MARK_FIELDS = 3;

/** Encodes a slot, with 0 for null. */
export const encodeSlot = (slot: Slot): Uint8Array =>
  encodeNumberRecord([
    slot.sequence,
    slot.hardState.term,
    slot.hardState.votedFor ?? 0,
    slot.incarnation,
    slot.mark.batch,
    slot.mark.index,
    slot.lostUpTo ?? 0,
  ]);

/** Decodes the slot at the start of `bytes`. Returns null if it is corrupt. */
export function decodeSlot(bytes: Uint8Array): Slot | null {
  const field = decodeFields(bytes, SLOT_FIELDS);
  if (field === null) return null;
  return {
    sequence: field(0),
    hardState: { term: term(field(1)), votedFor: field(2) === 0 ? null : nodeId(field(2)) },
    incarnation: incarnation(field(3)),
    mark: { batch: field(4), index: logIndex(field(5)) },
    lostUpTo: field(6) === 0 ? null : logIndex(field(6)),
  };
}

/** Decodes the mark at the start of `bytes`. Returns null unless `incarnation` wrote it. */
export function decodeMark(bytes: Uint8Array, incarnation: Incarnation): DurableMark | null {
  const field = decodeFields(bytes, MARK_FIELDS);
  if (field === null || field(0) !== incarnation) return null;
  return { batch: field(1), index: logIndex(field(2)) };
}

/** Decodes a record of `count` numbers. Returns null if it is missing or corrupt. */
function decodeFields(bytes: Uint8Array, count: number): ((index: number) => number) | null {
  const reader = new ByteReader("hard state", bytes);
  const length = RECORD_HEADER_BYTES + count * 8;
  if (reader.checkRecord(0) !== "intact" || reader.recordEnd(0) !== length) return null;
  return (index) => reader.view.getFloat64(RECORD_HEADER_BYTES + index * 8);
}
