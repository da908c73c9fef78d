import { describe, expect, test } from "bun:test";
import { MalformedError } from "../../src/codec/byte-reader";
import { decodeHello, decodeRefusal, encodeHello } from "../../src/codec/hello";
import { decodePeerMessage, encodePeerMessage } from "../../src/codec/messages";
import type { PeerMessage } from "../../src/model/messages";
import { seededRandom } from "../support/seeded-random";
import { helloOf } from "./hello-fixture";
import { appendEntries, bytesOf, entries, foreign, messages, plain } from "./sample-messages";

describe("malformed peer messages", () => {
  const rejects = (fields: unknown, detail: string) => {
    const bytes = foreign.pack(fields);
    expect(() => decodePeerMessage(bytes)).toThrow(new MalformedError("peer message", detail));
  };

  test("rejects an unknown version", () => rejects([2, 7, true, 1], "version 2 is not supported"));
  test("rejects an unknown kind", () => rejects([1, 31, true, 1], "unknown kind 31"));
  test("rejects an unknown request", () => rejects([1, 47, 1, 1], "unknown kind 47"));
  test("rejects an unknown response", () => rejects([1, 1_000, 1], "unknown kind 1000"));
  test("rejects a non-array", () => rejects({ kind: 7 }, "a field is not a list"));
  test("rejects an extra field", () =>
    rejects([1, 7, true, 1, 1], "unexpected bytes after the last field"));
  test("rejects a missing field", () => rejects([1, 7, true], "unexpected end of input"));
  test("rejects a negative term", () => rejects([1, 7, true, -1], "a field is not an integer"));
  test("rejects a fraction", () => rejects([1, 7, true, 1.5], "a field is not an integer"));
  test("rejects an unsafe integer", () =>
    rejects([1, 7, true, 2 ** 53], "a field is not an integer"));
  test("rejects a 64-bit term", () => rejects([1, 7, true, 5n], "a field is not an integer"));
  test("rejects a number encoded as a string", () =>
    rejects([1, 7, true, "1"], "a field is not an integer"));
  test("rejects an extension type", () =>
    rejects([1, 7, true, new Date(0)], "a field is not an integer"));
  test("rejects null in a required field", () =>
    rejects([1, 7, null, 1], "a field is not a boolean"));
  test("rejects a string in a binary field", () =>
    rejects([1, 32, 1, 1, "x"], "a field is not bytes"));
  test("rejects an inherited property name as an enum value", () =>
    rejects([1, 51, 1, "toString", "", "none", true], "a field has an unknown value"));
  test("handles ill-formed text", () => {
    // 0xED 0xA0 0x80 would be a lone surrogate; a decoder may not let it through as text.
    const bytes = bytesOf(0x95, 1, 51, 1, 0xa3, 0xed, 0xa0, 0x80, 0xa0);
    expect(() => decodePeerMessage(bytes)).toThrow(MalformedError);
  });
  test("rejects entries that do not follow prevLogIndex", () => {
    const message = appendEntries(entries(12, 1));
    const bytes = encodePeerMessage({ kind: "raft", hasFreeSpace: true, message });
    expect(() => decodePeerMessage(bytes)).toThrow("entry 12 does not follow prevLogIndex");
  });
  test("rejects an empty snapshot chunk", () =>
    rejects([1, 8, true, 4, 7, 9, 3, 10, 0, 0, bytesOf()], "the chunk is empty"));
  test("rejects a chunk that extends past the end of its snapshot", () =>
    rejects(
      [1, 8, true, 4, 7, 9, 3, 10, 0, 8, bytesOf(1, 2, 3)],
      "the chunk extends past the snapshot",
    ));
  test("rejects an empty snapshot", () =>
    rejects([1, 8, true, 4, 7, 0, 3, 10, 0, 0, bytesOf(1)], "a field is 0"));
  test("rejects receivedBytes above the snapshot size", () =>
    rejects([1, 9, true, 4, 7, 9, 3, 10, 0, 11], "receivedBytes exceeds the snapshot size"));
  test("rejects a corrupt record", () => {
    const bytes = encodePeerMessage({
      kind: "raft",
      hasFreeSpace: true,
      message: appendEntries(entries(11, 2)),
    });
    const damaged = Uint8Array.from(bytes);
    // Only the leader's time follows the records.
    damaged[bytes.length - 20] ^= 1;
    expect(() => decodePeerMessage(damaged)).toThrow(MalformedError);
  });
});

describe("fuzzed peer messages", () => {
  const { below: draw, seed } = seededRandom("message fuzz");
  const decoders = [decodePeerMessage, decodeHello, decodeRefusal];
  const good = [...messages.map(encodePeerMessage), encodeHello(helloOf(1))];

  const attempt = (bytes: Uint8Array) => {
    for (const decode of decoders) {
      try {
        const message = decode(bytes);
        if (decode === decodePeerMessage) encodePeerMessage(message as PeerMessage);
      } catch (error) {
        if (error instanceof MalformedError) continue;
        throw new Error(`seed ${seed}: ${Buffer.from(bytes).toString("hex")}`, { cause: error });
      }
    }
  };

  test("random bytes decode or throw MalformedError", () => {
    for (let i = 0; i < 5_000; i++) {
      attempt(Uint8Array.from({ length: draw(64) }, () => draw(256)));
      attempt(
        Uint8Array.from({ length: draw(24) }, (_, at) => (at < 2 ? [0x98, 1][at] : 0) || draw(256)),
      );
    }
  });
  test("truncated messages decode or throw MalformedError", () => {
    for (const bytes of good) {
      for (let end = 0; end < Math.min(bytes.length, 300); end++) attempt(bytes.subarray(0, end));
    }
  });
  test("mutated messages decode or throw MalformedError", () => {
    for (let i = 0; i < 10_000; i++) {
      const bytes = Uint8Array.from(good[draw(good.length)] ?? []);
      for (let flips = 1 + draw(4); flips > 0; flips--) bytes[draw(bytes.length)] = draw(256);
      attempt(bytes);
    }
  });
  test("the decoder still works afterwards", () => {
    for (const message of messages) {
      expect(plain(decodePeerMessage(encodePeerMessage(message)))).toEqual(plain(message));
    }
  });
});
