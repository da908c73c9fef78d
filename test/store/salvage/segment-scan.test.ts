import { expect, test } from "bun:test";
import { encodeEntry } from "../../../src/codec/entries";
import { encodeBatch, FIRST_BATCH_OFFSET } from "../../../src/store/log/segment-format";
import { FragmentBuilder } from "../../../src/store/salvage/log-fragment";
import { scanBatches } from "../../../src/store/salvage/segment-scan";

/**
 * `|` separates runs, and each but the last ends in a damaged record. `5:7` is batch 5 with entry
 * 7, and `5` is batch 5 with entry 5. Both are synced up to 20.
 */
function scan(script, commitIndex = 0) {
  const cutHeader = Buffer.concat([Buffer.from("\0\0\0(....BTCH"), Buffer.alloc(600)]);
  const parts = script.split(" ").map((word) => {
    if (word === "|") return cutHeader;
    const [number, index = number] = word.split(":").map(Number);
    const header = { number, count: 1, firstIndex: index, durableBatch: 0, commitIndex };
    const entry = encodeEntry({ kind: "noop" }, { index, term: 1, timeMs: 1 });
    return Buffer.from(encodeBatch(header, [entry]));
  });
  const bytes = Buffer.concat([Buffer.alloc(FIRST_BATCH_OFFSET), ...parts, Buffer.alloc(600)]);
  return scanBatches(bytes, { previousBatch: 0, lastSyncedBatch: 20, lastSyncedIndex: 20 });
}

test.each([
  ["keeps runs that are in order", "1 2 | 4 5 | 7 | 9", [4, 5, 7, 9]],
  ["drops a run that repeats a proven batch", "1 2 | 2:4 | 9", [9]],
  ["drops a run that repeats a proven entry", "1 2 | 4:2 | 9", [9]],
  ["drops both of two conflicting neighbors", "1 | 3 | 6 7 | 5 | 9", [3, 9]],
  ["drops runs that belong after the final one", "1 | 12 | 14 | 9", [9]],
  ["drops an inner run beyond the last synced batch", "1 | 25:5 | 30", [30]],
  ["drops an inner run beyond the last synced entry", "1 | 5:25 | 30", [30]],
])("%s", (_, script, numbers) => {
  const batches = scan(script).searched.flat();
  expect(batches.flatMap(({ number }) => number ?? [])).toEqual(numbers);
});

test("a commit index applies only up to the entries that were found", () => {
  const builder = new FragmentBuilder();
  builder.addSegment({}, null, scan("1 2", 5));
  expect(builder.extents).toMatchObject([{ fragment: { commitIndex: 2 } }]);
});
