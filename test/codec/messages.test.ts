import { describe, expect, test } from "bun:test";
import { decodePeerMessage, encodePeerMessage } from "../../src/codec/messages";
import { term } from "../../src/model/types";
import released from "../released/b00c708.messages.txt" with { type: "text" };
import { appendEntries, entries, messages, plain } from "./sample-messages";

describe("peer messages", () => {
  for (const [at, message] of messages.entries()) {
    const name = message.kind === "raft" ? message.message.type : JSON.stringify(plain(message));
    test(`round-trips sample ${at}: ${name.slice(0, 70)}`, () => {
      expect(plain(decodePeerMessage(encodePeerMessage(message)))).toEqual(plain(message));
    });
  }

  for (const [at, line] of released.trimEnd().split("\n").entries()) {
    const [name = "", hex = ""] = line.split(" ");
    test(`matches the encoding of 0.14.0, line ${at + 1}: ${name}`, () => {
      const read = decodePeerMessage(new Uint8Array(Buffer.from(hex, "hex")));
      expect(Buffer.from(encodePeerMessage(read)).toString("hex")).toBe(hex);
    });
  }

  test("are standard msgpack with the version first", () => {
    const bytes = encodePeerMessage({
      kind: "raft",
      hasFreeSpace: true,
      message: { type: "PreVoteReply", term: term(2), granted: true },
    });
    expect(Buffer.from(bytes).toString("hex")).toBe("950102c302c3");
  });

  test("keep their bytes when later messages are encoded", () => {
    const encoded = messages.map(encodePeerMessage);
    expect(encoded.map(decodePeerMessage).map(plain)).toEqual(messages.map(plain));
  });

  test("carry entries as their unchanged records", () => {
    const carried = entries(11, 2);
    const bytes = encodePeerMessage({
      kind: "raft",
      hasFreeSpace: true,
      message: appendEntries(carried),
    });
    const records = Buffer.concat(carried.map((entry) => entry.record));
    expect(Buffer.from(bytes).includes(records)).toBe(true);
  });

  test("round an age and a timeout up to whole milliseconds", () => {
    const aged = { ...appendEntries([]), confirmedAgeMs: 1.2 };
    const bytes = encodePeerMessage({ kind: "raft", hasFreeSpace: true, message: aged });
    expect(decodePeerMessage(bytes)).toMatchObject({ message: { confirmedAgeMs: 2 } });
    const request = {
      kind: "request",
      id: 1,
      timeoutMs: 0.5,
      request: { type: "report" },
    } as const;
    expect(decodePeerMessage(encodePeerMessage(request))).toMatchObject({ timeoutMs: 1 });
  });
});
