/**
 * Keeps transitions on disk, so that the next start knows them: in two segments, never synced, and
 * cut off where they are damaged. An error ends the journal, never the node.
 */
import type { Clock } from "../actors/clock";
import type { Logger } from "../actors/logger";
import { ByteReader, MalformedError } from "../codec/byte-reader";
import { RECORD_HEADER_BYTES, recordOf } from "../codec/byte-writer";
import { packFields, unpackFields } from "../codec/field-types";
import { nodeId, term } from "../model/types";
import { encodePreamble, hasPreamble, PREAMBLE_BYTES } from "../store/directory/data-files";
import type { File, FileSystem } from "../store/ports";
import type { Transition } from "./transitions";

/** Of one segment: about as much as a ring holds. **Units**: bytes. */
const JOURNAL_SEGMENT_BYTES_MAX = 512 * 1024;
/** The present one, and the one before. */
const SEGMENTS_KEPT = 2;
const NAME = /^journal-\d{1,15}$/;
const numberOf = (name: string): number => Number(name.slice("journal-".length));

interface JournalOptions {
  /** The node's own directory, which is locked already. */
  readonly files: FileSystem;
  readonly clock: Pick<Clock, "defer">;
  readonly logger: Logger;
  readonly segmentBytesMax?: number;
}

export class Journal {
  readonly #options: JournalOptions;
  readonly #segmentBytesMax: number;
  #found: Transition[] = [];
  /** The one that is written; null before the first record, and when the journal is off. */
  #file: File | null = null;
  #number = 0;
  #end = 0;
  #waiting: Uint8Array[] = [];
  #isOff = false;

  /** Reads what is there. Never fails: without a journal it begins with nothing. */
  constructor(options: JournalOptions) {
    this.#options = options;
    this.#segmentBytesMax = options.segmentBytesMax ?? JOURNAL_SEGMENT_BYTES_MAX;
    this.#try(() => this.#open());
  }

  /** What earlier starts have left, oldest first; to be taken once. */
  takeFound(): readonly Transition[] {
    const found = this.#found;
    this.#found = [];
    return found;
  }

  /** Written at the end of this turn of the loop. */
  add(transition: Transition): void {
    if (this.#isOff) return;
    this.#waiting.push(encodeTransition(transition));
    if (this.#waiting.length === 1) this.#options.clock.defer(() => this.#flush());
  }

  /** Writes what waits; nothing after it is kept. */
  close(): void {
    this.#flush();
    this.#isOff = true;
    this.#file?.close();
    this.#file = null;
  }

  #flush(): void {
    if (this.#isOff) return;
    const records = this.#waiting;
    this.#waiting = [];
    this.#try(() => this.#write(records));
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
      // A segment after a damaged one may begin with what is known already.
      const last = this.#found.at(-1)?.seq ?? 0;
      this.#found.push(...(read?.transitions.filter(({ seq }) => seq > last) ?? []));
      this.#file?.close();
      this.#file = file;
      this.#number = numberOf(name);
      // After damage, the next record begins a new segment.
      this.#end = read?.end === file.size() ? read.end : Number.POSITIVE_INFINITY;
    }
  }

  #roll(): void {
    const { files } = this.#options;
    this.#file?.close();
    this.#file = null;
    this.#number += 1;
    const old = this.#segments().filter((name) => numberOf(name) <= this.#number - SEGMENTS_KEPT);
    for (const name of old) files.remove(name);
    this.#file = files.open(`journal-${this.#number}`, { create: true });
    this.#file.write(0, SEGMENT_HEAD);
    this.#end = SEGMENT_HEAD.length;
  }

  /** The names of all segments, oldest first. */
  #segments(): readonly string[] {
    const names = this.#options.files.list().filter((name) => NAME.test(name));
    return names.sort((a, b) => numberOf(a) - numberOf(b));
  }

  #try(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#isOff = true;
      this.#waiting = [];
      this.#file = null;
      const what = "the journal of transitions is off until the next start";
      this.#options.logger("warn", what, { why: String(error) });
    }
  }
}

const FORMAT = { magic: "BALSATRN", version: 1 } as const;
/** A name, a state, an event. **Units**: UTF-16 units. */
const NAME_LENGTH_MAX = 256;
/** A reason may quote what a peer or the system said: more of it is left out. */
export const REASON_LENGTH_MAX = 1024;

/** What a segment begins with. */
export const SEGMENT_HEAD: Uint8Array = encodePreamble(FORMAT);

export function encodeTransition(transition: Transition): Uint8Array {
  const { event, from, index, machine, monotonicMs, node, reason, seq, term, to, wallMs } =
    transition;
  const cut = reason.slice(0, REASON_LENGTH_MAX).toWellFormed();
  const place = [seq, node, machine, from, event, to];
  return recordOf(packFields([...place, term, index, cut, monotonicMs, wallMs]));
}

/**
 * The transitions up to the first damage, and where that or the next record begins; null for what
 * is no segment of this version.
 */
function readSegment(bytes: Uint8Array, path: string) {
  try {
    if (!hasPreamble(bytes, FORMAT, path)) return null;
  } catch {
    // A later version's: it is a diary, so this one begins its own.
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
