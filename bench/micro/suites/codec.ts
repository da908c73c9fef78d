/** Encoding and decoding of commands, entries and messages. */

import { decodeCommand, encodeCommand } from "../../../src/codec/commands";
import { decodeEntries, encodeEntry } from "../../../src/codec/entries";
import { decodePeerMessage, encodePeerMessage } from "../../../src/codec/messages";
import { logIndex, term } from "../../../src/model/types";
import { toCommand } from "../../../src/simulation/write-call";
import { keep, type MicroBenchmark } from "../micro-benchmark";
import { entriesFrom, setCommand } from "../sample-data";

const TIMES = 200;
const BATCH = 64;

const loopBenchmark = (name: string, work: (at: number) => unknown, each = 1): MicroBenchmark => ({
  name,
  operations: TIMES * each,
  prepare: () => () => {
    for (let at = 0; at < TIMES; at++) keep(work(at));
  },
});

const command = encodeCommand(toCommand(setCommand(1)));
const entryPosition = { index: logIndex(1), term: term(1), timeMs: 1_700_000_000_000 };
const entries = entriesFrom(1, BATCH);
const records = Buffer.concat(entries.map(({ record }) => record));
const appendEntries = {
  kind: "raft",
  hasFreeSpace: true,
  message: {
    type: "AppendEntries",
    term: term(1),
    prevLogIndex: logIndex(0),
    prevLogTerm: term(0),
    leaderCommit: logIndex(0),
    round: 7,
    entries,
    confirmedAgeMs: 3,
  },
} as const;
const message = encodePeerMessage(appendEntries);

export default [
  loopBenchmark("codec: encode a command", (at) => encodeCommand(toCommand(setCommand(at)))),
  loopBenchmark("codec: decode a command", () => decodeCommand(command)),
  loopBenchmark("codec: encode an entry", () =>
    encodeEntry({ kind: "command", command }, entryPosition),
  ),
  loopBenchmark("codec: decode an entry of 64", () => decodeEntries(records), BATCH),
  loopBenchmark("codec: encode AppendEntries of 64", () => encodePeerMessage(appendEntries)),
  loopBenchmark("codec: decode AppendEntries of 64", () => decodePeerMessage(message)),
];
