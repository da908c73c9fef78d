import { describe, expect, test } from "bun:test";
import { Packr } from "msgpackr";
import { ByteReader, MalformedError } from "../../src/codec/byte-reader";
import { ByteWriter, copyBytes, copyBytesByView, type Field } from "../../src/codec/byte-writer";

const TEXTS = [
  "",
  "a",
  "é",
  "€",
  "😀",
  "\u0000",
  "short é",
  "x".repeat(48),
  `${"x".repeat(47)}é`,
  "x".repeat(63),
  "x".repeat(64),
  "ä€😀".repeat(99),
];
const NUMBERS = [0, 1, 127, 128, 2 ** 31 - 1, 2 ** 31, 2 ** 32, 2 ** 40 + 1, 2 ** 53 - 1];

describe("ByteWriter and ByteReader", () => {
  test("round-trip a sequence of fields while the buffer grows", () => {
    const writer = new ByteWriter(1);
    for (const number of NUMBERS) writer.varint(number).integer(number).float(number);
    for (const text of TEXTS) writer.text(text);
    writer
      .u8(255)
      .u32(0xfedcba98)
      .f64(-1.5)
      .copy({ bytes: new Uint8Array([4, 5, 6, 7]), start: 1, end: 3 });
    const reader = new ByteReader("sample", writer.take());
    for (const number of NUMBERS) {
      expect([reader.varint(), reader.integer(), reader.integer()]).toEqual([
        number,
        number,
        number,
      ]);
    }
    for (const text of TEXTS) expect(reader.text()).toBe(text);
    expect(reader.u8()).toBe(255);
    expect(reader.u32()).toBe(0xfedcba98);
    expect(reader.f64()).toBe(-1.5);
    expect(reader.isAtEnd).toBe(false);
    expect([reader.u8(), reader.u8()]).toEqual([5, 6]);
    expect(reader.isAtEnd).toBe(true);
  });

  test("start with an empty buffer after take()", () => {
    const writer = new ByteWriter(8);
    expect(writer.varint(5).take()).toEqual(new Uint8Array([5]));
    expect(writer.length).toBe(0);
    expect(writer.varint(6).take()).toEqual(new Uint8Array([6]));
  });
});

describe("msgpack", () => {
  const values: readonly Field[] = [
    ...NUMBERS,
    ...TEXTS,
    null,
    true,
    false,
    ...[0, 255, 256, 65_535, 65_536].map((length) => new Uint8Array(length)),
    [],
    ...[15, 16, 65_535, 65_536].map((length) => new Array(length).fill([1, "a"])),
  ];
  const packr = new Packr({ useRecords: false });

  test("encodes values to the same bytes as another msgpack encoder", () => {
    const writer = new ByteWriter();
    for (const value of values) {
      expect(Buffer.compare(writer.value(value).take(), packr.pack(value))).toBe(0);
    }
  });
  test("round-trips arrays of any length", () => {
    for (const length of [0, 15, 16, 65_535, 65_536]) {
      const reader = new ByteReader("sample", packr.pack(new Array(length).fill(7)));
      expect(reader.items(() => reader.integer())).toEqual(new Array(length).fill(7));
      reader.end();
    }
  });
});

describe("malformed fields", () => {
  const whole = () => {
    const writer = new ByteWriter(64);
    writer
      .varint(2 ** 40)
      .text("ä long text")
      .u32(1)
      .f64(2)
      .u8(1);
    return writer.take();
  };
  const read = (bytes: Uint8Array) => {
    const reader = new ByteReader("sample", bytes);
    reader.varint();
    reader.text();
    reader.u32();
    reader.f64();
    reader.u8();
  };
  test("throws for input truncated at any length", () => {
    read(whole());
    for (let length = 0; length < whole().length; length++) {
      expect(() => read(whole().subarray(0, length))).toThrow(MalformedError);
    }
  });
  test("throws for an unterminated or unsafe varint", () => {
    const number = (bytes: number[]) => new ByteReader("sample", new Uint8Array(bytes)).varint();
    expect(() => number(new Array(20).fill(0xff))).toThrow(MalformedError);
    expect(() => number([...new Array(7).fill(0xff), 0x1f])).toThrow("too large");
  });
});

test("native and portable copyBytes produce the same bytes", () => {
  // Use a view into a larger buffer, as log entries do.
  const bytes = new Uint8Array([9, 0, 255, 128, 7, 9]).subarray(1, 5);
  for (const copy of [copyBytes, copyBytesByView]) {
    const target = new Uint8Array(5);
    copy({ bytes, start: 1, end: 4 }, target, 2);
    copy({ bytes, start: 4, end: 4 }, target, 0);
    expect(target).toEqual(new Uint8Array([0, 0, 255, 128, 7]));
  }
});

test("a long varint is read as a number exactly if that is safe", () => {
  for (const value of [
    0,
    2 ** 49 - 1,
    2 ** 49,
    2 ** 53 - 1,
    2n ** 53n,
    2n ** 56n,
    2n ** 64n - 1n,
  ]) {
    const reader = new ByteReader("a test", new ByteWriter().longVarint(value).u8(7).take());
    expect([reader.longVarint(), reader.u8()]).toEqual([value, 7]);
  }
});
