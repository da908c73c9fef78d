/**
 * Log entries to and from their one encoding: the same bytes on disk and on the wire.
 *
 * An entry is a record (see `ByteWriter.beginRecord`) whose payload is a plain msgpack array:
 * `[version, index, term, kind, timeMs, body]`. `body` is the opaque command, the configuration as
 * arrays, or nil. Index, term, time and a command's length have fixed widths, so that a command
 * begins at the same place in each record.
 */

import type { Command } from "../model/command";
import {
  type AccountId,
  type Configuration,
  type EntryDraft,
  type EntryKind,
  type LogEntry,
  type LogIndex,
  logIndex,
  type Term,
  term,
} from "../model/types";
import { asInteger, ByteReader } from "./byte-reader";
import { ByteWriter, RECORD_HEADER_BYTES } from "./byte-writer";
import { accountIn, decodeCommand, decodeStored, type StoredCommand } from "./commands";
import { configurationField, readConfiguration } from "./configurations";

const ENTRY_VERSION = 1;
const ENTRY_FIELDS = 6;
const KINDS: readonly EntryKind[] = ["noop", "configuration", "command"];
/** msgpack's mark of bytes whose length takes 32 bits. */
const BYTES_32 = 0xc6;

/** How much longer a command's record is than the command. Units: bytes. */
export const COMMAND_OVERHEAD_BYTES = RECORD_HEADER_BYTES + 35;

/** Where and when a draft enters the log. */
export interface EntryPlace {
  readonly index: LogIndex;
  readonly term: Term;
  readonly timeMs: number;
}

/** Used again for each entry, because nothing else runs meanwhile. */
const writer = new ByteWriter();
const reader = new ByteReader("log entry");

/** Gives a draft its place in the log and its bytes. */
export function encodeEntry(draft: EntryDraft, { index, term, timeMs }: EntryPlace): LogEntry {
  const start = writer.beginRecord();
  writer
    .list(ENTRY_FIELDS)
    .integer(ENTRY_VERSION)
    .float(index)
    .float(term)
    .integer(KINDS.indexOf(draft.kind))
    .float(timeMs);
  if (draft.kind === "noop") writer.nil();
  else if (draft.kind === "configuration") writer.value(configurationField(draft.configuration));
  else writer.u8(BYTES_32).u32(draft.command.length).append(draft.command);
  const record = writer.endRecord(start).take();
  const configuration = draft.kind === "configuration" ? draft.configuration : null;
  return { index, term, kind: draft.kind, timeMs, configuration, record };
}

/** The command of an entry of that kind. Errors: `MalformedError`. */
export const decodeCommandIn = ({ record }: LogEntry): Command =>
  decodeCommand(record, COMMAND_OVERHEAD_BYTES);

/** Its stored form, for the store alone. Errors: `MalformedError`. */
export const openCommandIn = ({ record }: LogEntry): StoredCommand =>
  decodeStored(record, COMMAND_OVERHEAD_BYTES);

/** Whose command it is; `NOBODY` for one of no account. Errors: `MalformedError`. */
export const accountOf = ({ record }: LogEntry): AccountId =>
  accountIn(record, COMMAND_OVERHEAD_BYTES);

/** The records of consecutive entries, one behind the other. */
export function joinRecords(entries: readonly LogEntry[]): Uint8Array {
  for (const { record } of entries) writer.append(record);
  return writer.take();
}

/**
 * Reads the records that fill `bytes`, with consecutive indexes. Nothing is copied: the entries
 * share `bytes`. Errors: `MalformedError`.
 */
export function decodeEntries(bytes: Uint8Array): LogEntry[] {
  reader.open(bytes);
  const entries: LogEntry[] = [];
  for (let offset = 0; offset < bytes.length; offset = reader.recordEnd(offset)) {
    const check = reader.checkRecord(offset);
    if (check !== "intact") reader.fail(`a record is ${check} at ${offset}`);
    const entry = decodeEntryAt(reader, offset);
    const previous = entries.at(-1);
    if (previous && entry.index !== previous.index + 1) {
      reader.fail(`entry ${entry.index} follows entry ${previous.index}`);
    }
    entries.push(entry);
  }
  return entries;
}

/** Reads the record at `offset`, known to be intact. Errors: `MalformedError`. */
export function decodeEntryAt(reader: ByteReader, offset: number): LogEntry {
  const end = reader.recordEnd(offset);
  reader.position = offset + RECORD_HEADER_BYTES;
  reader.list(ENTRY_FIELDS);
  const version = reader.integer();
  if (version !== ENTRY_VERSION) reader.fail(`entry version ${version} is not known here`);
  const index = logIndex(asInteger(reader.float()) || reader.fail("the index is 0"));
  const entryTerm = term(reader.float());
  const kind = KINDS[reader.integer()] ?? reader.fail("unknown kind of entry");
  const timeMs = reader.float();
  let configuration: Configuration | null = null;
  if (kind === "configuration") configuration = readConfiguration(reader);
  else if (kind === "noop") reader.nil();
  else if (reader.passes(BYTES_32)) reader.skip(reader.u32());
  else reader.fail("the command is missing");
  if (reader.position !== end) reader.fail("the body does not fill its record");
  const record = reader.bytes.subarray(offset, end);
  return { index, term: entryTerm, kind, timeMs, configuration, record };
}
