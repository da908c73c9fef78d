/** What the records of the hard state say, and their bytes. */

import { ByteReader } from "../../codec/byte-reader";
import { RECORD_HEADER_BYTES, recordOfNumbers } from "../../codec/byte-writer";
import {
  type HardState,
  type Incarnation,
  incarnation,
  type LogIndex,
  logIndex,
  nodeId,
  term,
} from "../../model/types";

/** Everything up to `batch`, the log's last one then, was durable; it ended with `index`. */
export interface DurableMark {
  readonly batch: number;
  readonly index: LogIndex;
}

export interface Slot {
  /** Grows by one with each new content; the intact slot with the higher one is valid. */
  readonly sequence: number;
  readonly hardState: HardState;
  /** Of the last start; 0 before the first. */
  readonly incarnation: Incarnation;
  readonly mark: DurableMark;
  /** See `Recovered.forgottenUpTo`; survives restarts until the log has reached it again. */
  readonly forgottenUpTo: LogIndex | null;
}

export const initialSlot: Slot = {
  sequence: 1,
  hardState: { term: term(0), votedFor: null },
  incarnation: incarnation(0),
  mark: { batch: 0, index: logIndex(0) },
  forgottenUpTo: null,
};

const SLOT_FIELDS = 7;
const MARK_FIELDS = 3;

/** 0 stands for null. */
export const encodeSlot = (slot: Slot): Uint8Array =>
  recordOfNumbers([
    slot.sequence,
    slot.hardState.term,
    slot.hardState.votedFor ?? 0,
    slot.incarnation,
    slot.mark.batch,
    slot.mark.index,
    slot.forgottenUpTo ?? 0,
  ]);

/** The slot at the start of `bytes`, or null where it is damaged. */
export function decodeSlot(bytes: Uint8Array): Slot | null {
  const field = decodeFields(bytes, SLOT_FIELDS);
  if (field === null) return null;
  return {
    sequence: field(0),
    hardState: { term: term(field(1)), votedFor: field(2) === 0 ? null : nodeId(field(2)) },
    incarnation: incarnation(field(3)),
    mark: { batch: field(4), index: logIndex(field(5)) },
    forgottenUpTo: field(6) === 0 ? null : logIndex(field(6)),
  };
}

/** The mark at the start of `bytes`; null where there is none of that start. */
export function decodeMark(bytes: Uint8Array, incarnation: Incarnation): DurableMark | null {
  const field = decodeFields(bytes, MARK_FIELDS);
  if (field === null || field(0) !== incarnation) return null;
  return { batch: field(1), index: logIndex(field(2)) };
}

/** Reads a record of `count` fields; null where none stands at the start of `bytes`. */
function decodeFields(bytes: Uint8Array, count: number): ((place: number) => number) | null {
  const reader = new ByteReader("hard state", bytes);
  const length = RECORD_HEADER_BYTES + count * 8;
  if (reader.checkRecord(0) !== "intact" || reader.recordEnd(0) !== length) return null;
  return (place) => reader.view.getFloat64(RECORD_HEADER_BYTES + place * 8);
}
