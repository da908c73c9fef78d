/**
 * Persists transitions across restarts in two segment files. The files are never synced, and
 * reading stops at the first damaged record. An I/O error disables the journal but does not stop
 * the node.
 */

import { ByteReader, MalformedError } from "../../codec/byte-reader";
import { encodeRecordPayload, RECORD_HEADER_BYTES } from "../../codec/byte-writer";
import { packFields, unpackFields } from "../../codec/field-types";
import { nodeId, term } from "../../model/types";
import { encodePreamble, hasPreamble, PREAMBLE_BYTES } from "../../store/directory/data-files";
import type { File, FileSystem } from "../../store/ports";
import type { Clock } from "../runtime/clock";
import type { Logger } from "../runtime/logger";
import type { Transition } from "./transitions";

/** Size limit of a segment, which holds about as many transitions as are kept in memory. */
export const JOURNAL_SEGMENT_BYTES_MAX = 512 * 1024;
/** The current segment and the previous one. */
const SEGMENTS_KEPT = 2;
const NAME = /^journal-\d{1,15}$/;
const segmentNumber = (name: string): number => Number(name.slice("journal-".length));

/** Selects the segments from the files of a data directory, oldest first. */
export const segmentNames = (files: readonly string[]): readonly string[] =>
  files.filter((name) => NAME.test(name)).sort((a, b) => segmentNumber(a) - segmentNumber(b));

interface JournalOptions {
  /** The node's data directory, which the caller has already locked. */
  readonly files: FileSystem;
  readonly clock: Pick<Clock, "defer">;
  readonly logger: Logger;
  readonly segmentBytesMax?: number;
}

export class Journal {
  readonly #options: JournalOptions;
  readonly #segmentBytesMax: number;
  #loaded: Transition[] = [];
  /** The open segment. Null before the first record and when the journal is disabled. */
  #file: File | null = null;
  #number = 0;
  #end = 0;
  #pending: Uint8Array[] = [];
  #isDisabled = false;

  /** Loads the existing segments. Never throws: an error disables the journal. */
  constructor(options: JournalOptions) {
    this.#options = options;
    this.#segmentBytesMax = options.segmentBytesMax ?? JOURNAL_SEGMENT_BYTES_MAX;
    this.#disableOnError(() => this.#open());
  }

  /** Returns the transitions of earlier runs, oldest first. Later calls return an empty list. */
  takeLoaded(): readonly Transition[] {
    const found = this.#loaded;
    this.#loaded = [];
    return found;
  }

  /** Queues a transition, which is written at the end of this event loop iteration. */
  add(transition: Transition): void {
    if (this.#isDisabled) return;
    this.#pending.push(encodeTransition(transition));
    if (this.#pending.length === 1) this.#options.clock.defer(() => this.#flush());
  }

  /** Flushes pending records and ignores any that are added later. */
  close(): void {
    this.#flush();
    this.#isDisabled = true;
    this.#file?.close();
    this.#file = null;
  }

  #flush(): void {
    if (this.#isDisabled) return;
    const records = this.#pending;
    this.#pending = [];
    this.#disableOnError(() => this.#write(records));
  }

  #write(records: readonly Uint8Array[]): void {
    for (const record of records) {
      if (this.#file === null || this.#end + record.length > this.#segmentBytesMax) this.#roll();
      const file = this.#file;
      if (file === null) return;
      file.write(this.#end, record);
      this.#end += record.length;
    }
  }

  #open(): void {
    const { files } = this.#options;
    for (const name of this.#segments()) {
      const file = files.open(name, { create: false });
      const bytes = file.read(0, Math.min(file.size(), this.#segmentBytesMax));
      const read = readSegment(bytes, files.describe(name));
      // A segment that follows a damaged one may repeat transitions that are already loaded.
      const last = this.#loaded.at(-1)?.seq ?? 0;
      this.#loaded.push(...(read?.transitions.filter(({ seq }) => seq > last) ?? []));
      this.#file?.close();
      this.#file = file;
      this.#number = segmentNumber(name);
      // After damage, the next record begins a new segment.
      this.#end = read?.end === file.size() ? read.end : Number.POSITIVE_INFINITY;
    }
  }

  #roll(): void {
    const { files } = this.#options;
    this.#file?.close();
    this.#file = null;
    this.#number += 1;
    const old = this.#segments().filter(
      (name) => segmentNumber(name) <= this.#number - SEGMENTS_KEPT,
    );
    for (const name of old) files.remove(name);
    this.#file = files.open(`journal-${this.#number}`, { create: true });
    this.#file.write(0, SEGMENT_HEAD);
    this.#end = SEGMENT_HEAD.length;
  }

  #segments(): readonly string[] {
    return segmentNames(this.#options.files.list());
  }

  #disableOnError(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#isDisabled = true;
      this.#pending = [];
      this.#file = null;
      const message = "the transition journal is disabled until the next restart";
      this.#options.logger("warn", message, { why: String(error) });
    }
  }
}

const FORMAT = { magic: "BALSATRN", version: 1 } as const;
/** Maximum length of a machine, state or event name, in UTF-16 code units. */
const NAME_LENGTH_MAX = 256;
/** Longer reasons are truncated. A reason can quote text from a peer or the OS. */
export const REASON_LENGTH_MAX = 1024;

/** The header of a segment file. */
export const SEGMENT_HEAD: Uint8Array = encodePreamble(FORMAT);

export function encodeTransition(transition: Transition): Uint8Array {
  const { event, from, index, machine, monotonicMs, node, reason, seq, term, to, wallMs } =
    transition;
  const truncated = reason.slice(0, REASON_LENGTH_MAX).toWellFormed();
  const fields = [seq, node, machine, from, event, to];
  return encodeRecordPayload(packFields([...fields, term, index, truncated, monotonicMs, wallMs]));
}

/**
 * Returns the transitions before the first damaged record, and the offset at which they end.
 * Returns null if the file is not a segment of this format version.
 */
export function readSegment(bytes: Uint8Array, path: string) {
  try {
    if (!hasPreamble(bytes, FORMAT, path)) return null;
  } catch {
    // A newer version wrote this segment. The journal is only diagnostic, so skip it.
    return null;
  }
  const reader = new ByteReader("log", bytes);
  const transitions: Transition[] = [];
  let end = PREAMBLE_BYTES;
  while (reader.checkRecord(end) === "intact") {
    const next = reader.recordEnd(end);
    const transition = decode(bytes.subarray(end + RECORD_HEADER_BYTES, next));
    if (transition === null || transition.seq <= (transitions.at(-1)?.seq ?? 0)) break;
    transitions.push(transition);
    end = next;
  }
  return { transitions, end };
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
    };
    reader.end();
    return transition;
  } catch (error) {
    if (error instanceof MalformedError) return null;
    throw error;
  }
}
