import { describe, expect, spyOn, test } from "bun:test";
import { compress, decompress, store, unpackStored } from "../../../src/store/snapshots/zstd";

const LENGTHS = [0, 1, 255, 256, 65_791, 65_792, 131_072, 131_073, 300_000];
const bytesOf = (length: number) => Uint8Array.from({ length }, (_, at) => (at * at) >>> 3);

describe("zstd", () => {
  test("round-trips any length, compressed or stored", () => {
    for (const length of LENGTHS) {
      const bytes = bytesOf(length);
      for (const packed of [compress(bytes), store(bytes)]) {
        expect(Buffer.compare(decompress(packed, length) ?? Buffer.of(1), bytes)).toBe(0);
        expect(decompress(packed, length + 1)).toBeNull();
      }
      expect(Buffer.compare(unpackStored(store(bytes), length) ?? Buffer.of(1), bytes)).toBe(0);
    }
  });

  test("rejects a frame that holds more than it declares", () => {
    const bomb = compress(new Uint8Array(2 ** 24));
    const lying = new Uint8Array(bomb);
    // The size follows the magic number, the descriptor and the window byte.
    new DataView(lying.buffer, lying.byteOffset).setUint32(6, 70_000, true);
    expect(decompress(bomb, 2 ** 24)).not.toBeNull();
    expect(decompress(lying, 70_000)).toBeNull();
  });

  test("rejects further frames without decoding them", () => {
    const frame = compress(new Uint8Array(300_000));
    using decode = spyOn(Bun, "zstdDecompressSync");
    expect(decompress(Buffer.concat([frame, frame]), 300_000)).toBeNull();
    expect(decompress(frame, 300_000)).toHaveLength(300_000);
    expect(decode).toHaveBeenCalledTimes(1);
  });

  test("returns null for a compressed frame that is cut off anywhere", () => {
    const packed = compress(bytesOf(1000));
    for (let length = 0; length < packed.length; length++) {
      expect(decompress(packed.subarray(0, length), 1000)).toBeNull();
    }
  });

  test("rejects truncated or invalid frames with both decoders", () => {
    const stored = store(bytesOf(1000));
    for (let length = 0; length < stored.length; length++) {
      expect(decompress(stored.subarray(0, length), 1000)).toBeNull();
      expect(unpackStored(stored.subarray(0, length), 1000)).toBeNull();
    }
    expect(unpackStored(compress(new Uint8Array(1000)), 1000)).toBeNull();
    expect(decompress(bytesOf(50), 50)).toBeNull();
  });
});
