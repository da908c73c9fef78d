import { describe, expect, test } from "bun:test";
import {
  CompressionError,
  encodeHeaders,
  HeaderDecoder,
  type HeaderField,
} from "../../../src/api/grpc/h2/hpack";
import { HUFFMAN_CODES } from "../../../src/api/grpc/h2/huffman";
import { type SeededRandom, seededRandom } from "../../support/seeded-random";

const bytesOf = (hex: string) => new Uint8Array(Buffer.from(hex.replaceAll(" ", ""), "hex"));
const written = (fields: readonly HeaderField[] | null) =>
  fields?.map(({ name, value }) => `${name}: ${value}`);

const request = (path: string, ...more: readonly string[]) => [
  ":method: GET",
  path === "/" ? ":scheme: http" : ":scheme: https",
  `:path: ${path}`,
  ":authority: www.example.com",
  ...more,
];
const requests = [
  request("/"),
  request("/", "cache-control: no-cache"),
  request("/index.html", "custom-key: custom-value"),
];
const response = (status: number, second: number, ...more: readonly string[]) => [
  `:status: ${status}`,
  "cache-control: private",
  `date: Mon, 21 Oct 2013 20:13:${second} GMT`,
  "location: https://www.example.com",
  ...more,
];
const cookie = "set-cookie: foo=ASDJKHQKBZXOQWEOPIUAXQWEOIU; max-age=3600; version=1";

/** The header blocks of one connection in hex, with their decoded fields. */
const EXAMPLES = {
  "RFC 7541, C.3, plain": {
    blocks: `
      828684410f7777772e6578616d706c652e636f6d
      828684be58086e6f2d6361636865
      828785bf400a637573746f6d2d6b65790c637573746f6d2d76616c7565`,
    fields: requests,
  },
  "RFC 7541, C.4, in Huffman's code": {
    blocks: `
      828684418cf1e3c2e5f23a6ba0ab90f4ff
      828684be5886a8eb10649cbf
      828785bf408825a849e95ba97d7f8925a849e95bb8e8b4bf`,
    fields: requests,
  },
  "RFC 7541, C.6, with a table of 256 bytes": {
    blocks: `
      3fe101488264025885aec3771a4b6196d07abe941054d444a8200595040b8166|
      e082a62d1bff6e919d29ad171863c78f0b97c8e9ae82ae43d3
      4883640effc1c0bf
      88c16196d07abe941054d444a8200595040b8166e084a62d1bffc05a839bd9ab|
      77ad94e7821dd7f2e6c7b335dfdfcd5b3960d5af27087f3672c1ab270fb5291f|
      9587316065c003ed4ee5b1063d5007`,
    fields: [
      response(302, 21),
      response(307, 21),
      response(200, 22, "content-encoding: gzip", cookie),
    ],
  },
};

function huffman(text: string): readonly number[] {
  const bits = [...text]
    .map((character) => {
      const [code = 0, length = 0] = HUFFMAN_CODES[character.charCodeAt(0)] ?? [];
      return code.toString(2).padStart(length, "0");
    })
    .join("");
  const padded = bits.padEnd(8 * Math.ceil(bits.length / 8), "1");
  return (padded.match(/.{8}/g) ?? []).map((byte) => Number.parseInt(byte, 2));
}

function integer(value: number, mask: number, flags: number): readonly number[] {
  if (value < mask) return [flags | value];
  const bytes = [flags | mask];
  let rest = value - mask;
  for (; rest > 127; rest >>= 7) bytes.push((rest & 127) | 128);
  return [...bytes, rest];
}

/** Encodes fields in every representation, and tracks the table that the decoder should have. */
class RandomEncoder {
  private readonly table: HeaderField[] = [];

  constructor(private readonly random: SeededRandom) {}

  private text(text: string): readonly number[] {
    const code = this.random.below(2) === 0 ? huffman(text) : null;
    const plain = [...Buffer.from(text, "latin1")];
    return code === null
      ? [...integer(plain.length, 127, 0), ...plain]
      : [...integer(code.length, 127, 128), ...code];
  }

  encode(field: HeaderField): readonly number[] {
    const { name, value } = field;
    const known = this.table.findIndex((one) => one.name === name && one.value === value);
    if (known >= 0 && this.random.below(4) > 0) return integer(62 + known, 127, 128);
    const [mask = 15, flags = 0] = this.random.pick([
      [63, 64],
      [15, 0],
      [15, 16],
    ]);
    const index = this.table.findIndex((one) => one.name === name);
    const bytes = [
      ...integer(index < 0 ? 0 : 62 + index, mask, flags),
      ...(index < 0 ? this.text(name) : []),
      ...this.text(value),
    ];
    if (flags === 64) this.remember(field);
    return bytes;
  }

  private remember(field: HeaderField): void {
    this.table.unshift(field);
    const size = () =>
      this.table.reduce((sum, { name, value }) => sum + name.length + value.length + 32, 0);
    while (size() > 4096) this.table.pop();
  }
}

describe("header fields", () => {
  for (const [source, { blocks, fields }] of Object.entries(EXAMPLES)) {
    test(`are read as in ${source}`, () => {
      const decoder = new HeaderDecoder();
      const lines = blocks.replace(/\|\s+/g, "").trim().split(/\s+/);
      const read = lines.map((block) => written(decoder.decode(bytesOf(block), 4096)));
      expect(read).toEqual(fields);
    });
  }
  test("round-trip in every representation", () => {
    const random = seededRandom("hpack");
    const encoder = new RandomEncoder(random);
    const decoder = new HeaderDecoder();
    const anyText = () =>
      Array.from({ length: random.pick([0, 1, 9, 126, 200]) }, () =>
        String.fromCharCode(random.below(256)),
      ).join("");
    const names = Array.from({ length: 20 }, (_, at) => `name-${at}${anyText()}`);
    const values = Array.from({ length: 10 }, anyText);
    for (let block = 0; block < 100; block++) {
      const fields = Array.from({ length: random.below(10) }, () => ({
        name: random.pick(names),
        value: random.pick(values),
      }));
      const bytes = Uint8Array.from(fields.flatMap((field) => encoder.encode(field)));
      expect(decoder.decode(bytes, 1e6)).toEqual(fields);
    }
  });
  test("are encoded without the dynamic table", () => {
    const fields = [
      { name: ":status", value: "200" },
      { name: ":status", value: "415" },
      { name: "content-type", value: "application/grpc" },
      { name: "grpc-message", value: "x".repeat(300) },
    ];
    const block = encodeHeaders(fields);
    expect(block[0]).toBe(0x88);
    for (const decoder of [new HeaderDecoder(), new HeaderDecoder()]) {
      expect(decoder.decode(block, 4096)).toEqual(fields);
    }
  });
  test("above the limit are dropped, but still update the table", () => {
    const decoder = new HeaderDecoder();
    const block = bytesOf("400a637573746f6d2d6b65790c637573746f6d2d76616c7565");
    expect(decoder.decode(block, 53)).toBeNull();
    expect(decoder.decode(bytesOf("be"), 54)).toEqual([
      { name: "custom-key", value: "custom-value" },
    ]);
  });
  test("that are malformed are rejected", () => {
    const malformed = {
      "no field 0": "80",
      "a field beyond the table": "be",
      "a text that is cut off": "400a63",
      "an endless number": "ffffffffffffff",
      "a table that is larger than allowed": "3fe23f",
      "a change of the table behind a field": "8220",
      "the end of a string in Huffman's code": "0084ffffffff00",
      "padding of more than seven bits": "0082f8ff00",
      "padding with zeros": "00811800",
    };
    for (const block of Object.values(malformed)) {
      expect(() => new HeaderDecoder().decode(bytesOf(block), 4096)).toThrow(CompressionError);
    }
  });
});
