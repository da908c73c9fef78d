import { expect, test } from "bun:test";
import { runToEnd } from "../../../src/base/sliced";
import { KvProjection } from "../../../src/store/kv/kv-projection";
import { findRange } from "../../../src/store/kv/reads";
import { AppliedLog } from "./applied-log";

const SIZES = [5, 40, 1, 20, 2];

test.each(["key", "mod"])("a range sorted by %s ends at the first item over a limit", (sortBy) => {
  const kv = new KvProjection();
  const log = new AppliedLog(kv);
  for (const [at, size] of SIZES.entries()) log.set(`${at}`, "x".repeat(size));
  const filter = { createMin: 0, createMax: 99, modMin: 0, modMax: 99 };
  const read = (limits: object) => {
    const selection = { ...filter, sortBy, isDescending: false };
    return runToEnd(findRange(kv.openRead(), { key: "", end: "", selection, ...limits }));
  };
  const pages = SIZES.map((_, at) => read({ limit: at + 1 }));
  expect(pages.map(({ more }) => more)).toEqual([true, true, true, true, false]);
  for (let bytesMax = 1; bytesMax <= pages[4].byteLength; bytesMax++) {
    // The first item is returned even if it is too large.
    const expected = pages.findLast(({ byteLength }) => byteLength <= bytesMax) ?? pages[0];
    const { more, slots } = read({ bytesMax });
    expect([slots, more]).toEqual([expected.slots, expected.more]);
  }
});
