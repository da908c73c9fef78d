/**
 * The files of the journal. Segments are only appended to. `journal-latest` has the same format,
 * but holds one record that is overwritten: the latest sign of life, or the exit.
 */

import { ByteReader, MalformedError } from "../codec/byte-reader";
import { encodeRecordPayload, RECORD_HEADER_BYTES } from "../codec/byte-writer";
import { packFields, unpackFields } from "../codec/field-types";
import { isCause, type TransitionCause } from "../model/causes";
import { nodeId, term } from "../model/types";
import { encodePreamble, hasPreamble, PREAMBLE_BYTES } from "../store/directory/data-files";
import type { Transition } from "./transitions";

/** Size limit of a segment, which holds about as many transitions as are kept in memory. */
export const JOURNAL_SEGMENT_BYTES_MAX = 512 * 1024;
export const LATEST_FILE = "journal-latest";

const NAME = /^journal-\d{1,15}$/;
export const segmentNumber = (name: string): number => Number(name.slice("journal-".length));

/** Selects the segments from the files of a data directory, oldest first. */
export const segmentNames = (files: readonly string[]): readonly string[] =>
  files.filter((name) => NAME.test(name)).sort((a, b) => segmentNumber(a) - segmentNumber(b));

const FORMAT = { magic: "BALSATRN", version: 2 } as const;
/** The format without causes. Releases up to 0.4.0 write it, and skip any other. */
const EARLIER_VERSION = 1;
/** Maximum length of a machine, state or event name, in UTF-16 code units. */
const NAME_LENGTH_MAX = 256;
/** Longer reasons are truncated. A reason can quote text from a peer or the OS. */
export const REASON_LENGTH_MAX = 1024;
/** A cause is stored as JSON, so that a later release can add kinds without a new format. */
const CAUSE_LENGTH_MAX = 65_536;

/** The header of a segment file. */
export const SEGMENT_HEAD: Uint8Array = encodePreamble(FORMAT);

export function encodeTransition(transition: Transition): Uint8Array {
  const { cause, event, from, index, machine, monotonicMs, node, reason, seq, term, to, wallMs } =
    transition;
  const truncated = reason.slice(0, REASON_LENGTH_MAX).toWellFormed();
  const fields = [seq, node, machine, from, event, to, term, index, truncated, monotonicMs, wallMs];
  const added = cause === undefined ? [] : [JSON.stringify(cause)];
  return encodeRecordPayload(packFields([...fields, ...added]));
}

export interface Segment {
  /** The intact transitions. */
  readonly transitions: readonly Transition[];
  /** The offset of the first damage, or else the size of the file. */
  readonly end: number;
  readonly isEarlierFormat: boolean;
}

/** Returns null if the file is not a segment, or has a newer format. */
export function readSegment(bytes: Uint8Array, path: string): Segment | null {
  try {
    if (!hasPreamble(bytes, FORMAT, path, [EARLIER_VERSION])) return null;
  } catch {
    // A newer version wrote this segment. The journal is only diagnostic, so skip it.
    return null;
  }
  const reader = new ByteReader("log", bytes);
  const transitions: Transition[] = [];
  let end = bytes.length;
  for (let at = PREAMBLE_BYTES; at < bytes.length;) {
    const isIntact = reader.checkRecord(at) === "intact";
    const next = isIntact ? reader.recordEnd(at) : at + 1;
    const transition = isIntact ? decode(bytes.subarray(at + RECORD_HEADER_BYTES, next)) : null;
    // Intact records can follow damage. Their sequence numbers show the gap.
    if (transition !== null && transition.seq > (transitions.at(-1)?.seq ?? 0))
      transitions.push(transition);
    else end = Math.min(end, at);
    at = next;
  }
  return { transitions, end, isEarlierFormat: SEGMENT_HEAD.some((byte, at) => byte !== bytes[at]) };
}

/**
 * Returns the transitions of the segments, which are oldest first. `last` is what `journal-latest`
 * adds to the last run. If records were lost before it, its sequence number shows the gap.
 */
export function joinSegments(
  segments: readonly (Segment | null)[],
  latest: Segment | null,
): { readonly recorded: readonly Transition[]; readonly last: Transition | null } {
  let recorded: Transition[] = [];
  let isEarlier = true;
  for (const { isEarlierFormat, transitions } of segments.filter((one) => one !== null)) {
    // After a rollback, the earlier release has used the same sequence numbers again.
    if (isEarlierFormat && !isEarlier) recorded = [];
    isEarlier = isEarlierFormat;
    // The later segment wins, because earlier releases reuse the sequence numbers after damage.
    const firstSeq = transitions[0]?.seq ?? Number.POSITIVE_INFINITY;
    recorded = [...recorded.filter(({ seq }) => seq < firstSeq), ...transitions];
  }
  const [sign] = latest?.transitions ?? [];
  const isStale = sign === undefined || (isEarlier && recorded.length > 0);
  return { recorded, last: isStale ? null : continueRun(recorded, sign) };
}

/** A sign of life that other records have followed still limits how long the run lasted. */
function continueRun(recorded: readonly Transition[], sign: Transition): Transition | null {
  const later = recorded.filter(({ seq }) => seq >= sign.seq);
  const last = later.at(-1);
  if (last === undefined) return sign;
  const isBoundary = ({ cause, from, machine, to }: Transition): boolean =>
    cause?.kind === "alive" || (machine === "recovery" && (from === null || to === null));
  if (sign.cause?.kind !== "alive" || later.some(isBoundary)) return null;
  const { monotonicMs, seq, term, wallMs } = last;
  const ms = sign.monotonicMs + sign.cause.ms - monotonicMs;
  if (ms <= 0) return null;
  return { ...sign, seq: seq + 1, term, monotonicMs, wallMs, cause: { kind: "alive", ms } };
}

function parseCause(json: string): TransitionCause | null {
  try {
    const value: unknown = JSON.parse(json);
    return isCause(value) ? value : null;
  } catch {
    // The rest of the record is still useful.
    return null;
  }
}

function decode(payload: Uint8Array): Transition | null {
  try {
    const reader = unpackFields(payload, "transition");
    const transition: Transition = {
      seq: reader.positive(),
      node: nodeId(reader.positive()),
      machine: reader.text(NAME_LENGTH_MAX),
      from: reader.nil() ? null : reader.text(NAME_LENGTH_MAX),
      event: reader.text(NAME_LENGTH_MAX),
      to: reader.nil() ? null : reader.text(NAME_LENGTH_MAX),
      term: term(reader.integer()),
      index: reader.nil() ? null : reader.integer(),
      reason: reader.text(REASON_LENGTH_MAX),
      monotonicMs: reader.integer(),
      wallMs: reader.integer(),
      ...(!reader.isAtEnd && { cause: parseCause(reader.text(CAUSE_LENGTH_MAX)) }),
    };
    reader.end();
    return transition;
  } catch (error) {
    if (error instanceof MalformedError) return null;
    throw error;
  }
}
