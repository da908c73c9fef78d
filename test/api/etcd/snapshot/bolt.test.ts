/** Property tests of the bbolt reader and writer. */

import { expect, test } from "bun:test";
import { type BoltEntry, META, metaChecksum } from "../../../../src/api/etcd/snapshot/bolt-format";
import { BoltReader } from "../../../../src/api/etcd/snapshot/bolt-reader";
import { BRANCH, below, createEntries, findPages, intact, LEAF, PAGE, pick } from "./bolt-setup";
import { fileOf, writeBolt } from "./files";

const flatten = (all: Iterable<BoltEntry>) =>
  Array.from(all).flatMap(({ key, value }) => [key, value]);
const readAll = (file: Buffer) => [...new BoltReader(fileOf(file)).entries("a")];

test("reads what was written, and every branch has two children", () => {
  for (let round = 0; round < 40; round++) {
    const a = createEntries(below(pick([3, 40, 600])), pick([6, 17, 3000]), pick([0, 90, 9000]));
    const b = createEntries(below(5), 6, 10);
    const file = writeBolt({ b: () => b, a: () => a });
    const reader = new BoltReader(fileOf(file));
    expect(flatten(reader.entries("a"))).toEqual(flatten(a));
    expect(flatten(reader.entries("b"))).toEqual(flatten(b));
    expect([...reader.entries("c")]).toEqual([]);
    expect(findPages(file, BRANCH).filter((at) => file.readUInt16LE(at + 10) < 2)).toEqual([]);
  }
});

const [branch = 0] = findPages(intact, BRANCH);
const [leaf = 0, secondLeaf = 0] = findPages(intact, LEAF);
const setMeta = (file: Buffer, offset: number, value: number) => {
  for (const page of [file.subarray(0, PAGE), file.subarray(PAGE)]) {
    page.writeUInt32LE(value, offset);
    page.writeBigUInt64LE(metaChecksum(page), META.checksum);
  }
};

test.each<[string, (file: Buffer) => unknown, RegExp]>([
  ["a cycle", (file) => file.writeUInt32LE(branch / PAGE, branch + 24), /page \d+ twice/],
  ["a shared page", (file) => file.writeUInt32LE(secondLeaf / PAGE, branch + 24), /twice/],
  ["a missing page", (file) => file.writeUInt32LE(2 ** 31, branch + 28), /which it lacks/],
  ["a meta page as a child", (file) => file.writeUInt32LE(0, branch + 24), /which it lacks/],
  ["an empty branch", (file) => file.writeUInt16LE(0, branch + 10), /is empty/],
  ["a huge count", (file) => file.writeUInt16LE(0xffff, leaf + 10), /too small for its 65535/],
  ["a smaller count", (file) => file.writeUInt16LE(1, leaf + 10), /does not start where/],
  ["a huge overflow", (file) => file.writeUInt32LE(2 ** 32 - 1, leaf + 12), /claims \d+ bytes/],
  ["a huge value", (file) => file.writeUInt32LE(2 ** 32 - 1, leaf + 28), /exceeds its page/],
  ["a zeroed page", (file) => file.fill(0, leaf, leaf + PAGE), /wrong ID/],
  ["a damaged meta page", (file) => file.writeUInt8(9, PAGE + META.root), /wrong checksum/],
  ["a huge page count", (file) => setMeta(file, META.pageCount + 4, 2 ** 31), /cut off after/],
  ["a page size of 0", (file) => setMeta(file, META.pageBytes, 0), /page size is 0/],
  ["a later format", (file) => setMeta(file, META.version, 3), /version 3 of bbolt's format/],
])("refuses %s", (_, alter, cause) => {
  const file = Buffer.from(intact);
  alter(file);
  expect(() => readAll(file)).toThrow(cause);
});
