/** Benchmark input: sets of 256-byte values on distinct keys. */

import { encodeCommand } from "../../src/codec/commands";
import { encodeEntry } from "../../src/codec/entries";
import { type Key, type LogEntry, logIndex, term } from "../../src/model/types";
import { toCommand, type WriteCall } from "../../src/simulation/write-call";

const VALUE = "abcdefghijklmnopqrstuvwxyz0123456".repeat(8).slice(0, 256);
const TIME_MS = 1_700_000_000_000;

export const keyAt = (at: number) => `key-${String(at).padStart(14, "0")}` as Key;

export const setCommand = (at: number): WriteCall => ({
  op: "set",
  key: keyAt(at),
  value: { kind: "text", text: VALUE },
  condition: null,
  idempotencyKey: null,
});

/** Creates entries of term 1, each with a different set. */
export const entriesFrom = (first: number, count: number): readonly LogEntry[] =>
  Array.from({ length: count }, (_, at) =>
    encodeEntry(
      { kind: "command", command: encodeCommand(toCommand(setCommand(first + at))) },
      { index: logIndex(first + at), term: term(1), timeMs: TIME_MS },
    ),
  );
