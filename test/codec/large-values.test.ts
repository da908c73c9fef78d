/** Large values are encoded and received without needless copies. */
import { expect, test } from "bun:test";
import { unpack } from "msgpackr";
import { ByteWriter } from "../../src/codec/byte-writer";
import { encodeEntry } from "../../src/codec/entries";
import { FrameReader, FrameWriter } from "../../src/codec/frames";
import { decodePeerMessage, encodePeerMessage } from "../../src/codec/messages";

test.each(["a", "é", "€", "😀"])("encodes long texts of %s as msgpack", (character) => {
  for (const count of [511, 1023, 1024, 30_000, 70_000]) {
    const text = character.repeat(count);
    expect(unpack(new ByteWriter().value([text, 7]).take())).toEqual([text, 7]);
  }
});

test("a writer reuses its buffer for up to 1 MiB, and releases a larger one", () => {
  const writer = new ByteWriter();
  const write = (bytes) => writer.append(new Uint8Array(bytes)).takeSubarray().buffer;
  expect(write(700_000) === write(1024 * 1024)).toBe(true);
  write(1024 * 1024 + 1);
  expect(writer.bytes.length).toBeLessThan(10_000);
});

/** Sends one entry of each size in its own frame, and returns the records that arrive. */
function receiveRecords(sizes, chunkBytes) {
  const writer = new FrameWriter();
  for (const size of sizes) {
    const command = new Uint8Array(size).fill(size % 251);
    const entries = [encodeEntry({ kind: "command", command }, { index: 1, term: 1, timeMs: 0 })];
    const numbers = { term: 1, prevLogIndex: 0, prevLogTerm: 0, leaderCommit: 0, round: 1 };
    const message = { type: "AppendEntries", ...numbers, confirmedAgeMs: null, timeMs: 0, entries };
    writer.append("message", encodePeerMessage({ kind: "raft", hasFreeSpace: true, message }));
  }
  const reader = new FrameReader();
  const records = [];
  const onFrame = (_, body) => records.push(decodePeerMessage(body).message.entries[0].record) > 0;
  writer.flush((bytes) => {
    for (let at = 0; at < bytes.length; at += chunkBytes)
      reader.read(bytes.slice(at, at + chunkBytes), onFrame);
    return bytes.length;
  });
  return records;
}

test.each([1000, 65_536, 1_000_000])("entries from chunks of %d retain little memory", (chunk) => {
  const sizes = [100, 300_000, 5000, 70_000];
  const records = receiveRecords(sizes, chunk);
  expect(records.map((record) => record.at(-1))).toEqual(sizes.map((size) => size % 251));
  for (const { buffer, length } of records) expect(buffer.byteLength).toBeLessThan(length * 1.15);
});
