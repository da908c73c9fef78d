/** What the quick and the slow tests of `bolt` share. */
import { seededRandom } from "../../../support/seeded-random";
import { writeBolt } from "./files";

export const { below, pick } = seededRandom("bolt");
export const PAGE = 4096;
export const [BRANCH, LEAF] = [1, 2];

export function createEntries(count: number, keyBytes: number, valueBytesMax: number) {
  return Array.from({ length: count }, (_, at) => ({
    key: Buffer.from(`${at}`.padStart(6, "0").padEnd(keyBytes, "k")),
    value: Buffer.alloc(below(valueBytesMax + 1), at),
  }));
}

/** The offsets of the pages of one type, without overflow pages. */
export function findPages(file: Buffer, type: number): number[] {
  const found: number[] = [];
  for (let at = 0; at < file.length; at += PAGE * (1 + file.readUInt32LE(at + 12))) {
    if (file.readUInt16LE(at + 8) === type) found.push(at);
  }
  return found;
}

const entries = createEntries(2000, 300, 50);
export const intact = writeBolt({ a: () => entries });
