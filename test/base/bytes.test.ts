import { describe, expect, test } from "bun:test";
import { createHash, createHmac } from "node:crypto";
import * as bytes from "../../src/base/bytes";
import * as hashes from "../../src/base/sha256";

const TEXTS = ["", "a", "ab", "abc", "\uFEFFgrüß 🌍", "\0\x7f"];
const EVERY_BYTE = Uint8Array.from({ length: 256 }, (_, byte) => byte);

describe.each([
  ["native", bytes, hashes],
  ["portable", bytes.portable, hashes.portable],
])("the %s implementation", (_, convert, hash) => {
  test("converts text to UTF-8 and back", () => {
    for (const text of TEXTS) {
      const encoded = convert.utf8Bytes(text);
      expect([...encoded]).toEqual([...Buffer.from(text)]);
      expect(convert.utf8Length(text)).toBe(encoded.length);
      expect(convert.readUtf8(new Uint8Array(encoded))).toBe(text);
    }
    expect(convert.readUtf8(Uint8Array.of(97, 98, 99, 100), 1, 3)).toBe("bc");
  });

  test("converts every byte to a character and back", () => {
    const text = convert.readLatin1(EVERY_BYTE);
    expect(text).toBe(String.fromCharCode(...EVERY_BYTE));
    expect([...convert.latin1Bytes(text)]).toEqual([...EVERY_BYTE]);
    expect(convert.readLatin1(EVERY_BYTE, 254, 256)).toBe("\xfe\xff");
  });

  test("orders bytes lexicographically", () => {
    const sorted = [[], [0], [0, 0], [0, 255], [1], [200]].map((list) => Uint8Array.from(list));
    expect(sorted.toReversed().sort(convert.compareBytes)).toEqual(sorted);
    expect(convert.compareBytes(EVERY_BYTE, EVERY_BYTE.slice())).toBe(0);
  });

  test("hashes like node:crypto", () => {
    for (const text of TEXTS) {
      expect(hash.sha256(text)).toBe(createHash("sha256").update(text).digest("base64url"));
      const expected = createHmac("sha256", EVERY_BYTE).update(text).digest("base64url");
      expect(hash.hmacSha256(EVERY_BYTE, text)).toBe(expected);
    }
  });
});

test("converts bytes to base64 and back", () => {
  for (const start of [0, 1, 2, 256]) {
    const part = EVERY_BYTE.subarray(start);
    expect(bytes.toBase64(part)).toBe(Buffer.from(part).toString("base64"));
    expect(bytes.fromBase64(bytes.toBase64(part))).toEqual(part);
  }
});

test("rejects base64 that is not canonical", () => {
  for (const text of ["YQ", "YQ=", "YR==", "Y Q==", "YQ==    ", "-_8=", "name5", "é"]) {
    expect(bytes.fromBase64(text)).toBeNull();
  }
});

test("fromAnyBase64 accepts both alphabets with or without padding, and loses no digit", () => {
  expect(bytes.toBase64Url(Uint8Array.of(251, 255))).toBe("-_8");
  for (const text of ["-_8", "-_8=", "+/8", "+/8="]) {
    expect(bytes.fromAnyBase64(text)).toEqual(Uint8Array.of(251, 255));
  }
  expect(bytes.fromAnyBase64("name5")).toBeNull();
});

test("concatBytes joins its parts in order", () => {
  const parts = [Uint8Array.of(1), new Uint8Array(), Uint8Array.of(2, 3)];
  expect(bytes.concatBytes(parts)).toEqual(Uint8Array.of(1, 2, 3));
});
