/** The slow cases of `bolt.test.ts`. */

import { expect, test } from "bun:test";
import { BoltReader, DamagedFile } from "../../../../src/api/etcd/snapshot/bolt-reader";
import { BRANCH, below, findPages, intact, LEAF, PAGE, pick } from "./bolt-setup";
import { fileOf } from "./files";

test("reads no more than twice the size of a file with random page headers", () => {
  const pages = [...findPages(intact, BRANCH), ...findPages(intact, LEAF).slice(0, 20)];
  let refused = 0;
  for (let round = 0; round < 300; round++) {
    const file = Buffer.from(intact);
    for (let left = 1 + below(3); left > 0; left--) {
      const value = pick([0, 1, below(intact.length / PAGE), 2 ** 32 - 1, below(2 ** 32)]);
      file.writeUInt32LE(value, pick(pages) + 4 * below(16));
    }
    let readBytes = 0;
    const read = (position: number, length: number) => {
      readBytes += length;
      return file.subarray(position, position + length);
    };
    try {
      Array.from(new BoltReader({ ...fileOf(file), read }).entries("a"));
    } catch (error) {
      expect(error).toBeInstanceOf(DamagedFile);
      refused++;
    }
    expect(readBytes).toBeLessThan(2 * file.length);
  }
  expect(refused).toBeGreaterThan(150);
});
