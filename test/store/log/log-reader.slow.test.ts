/** Tests paged reads at arbitrary page boundaries. */
import { expect, test } from "bun:test";
import { logIndex } from "../../../src/model/types";
import { makeEntries, StoreRig } from "../store-rig";

const ENTRIES = 3_000;
/** Reads start at each of these, so that pages end at every offset of a record. */
const STARTS = 250;
const everything = { segmentBytesMax: 16 * 1024 * 1024, preallocateBytes: 1024 * 1024 };

test("reads entries when a page ends at any byte of a record header", () => {
  const rig = new StoreRig(everything);
  const { store } = rig.open();
  for (let first = 1; first <= ENTRIES; first++) {
    const entries = makeEntries(first, 1, 30 + ((first * 37) % 101));
    store.append(entries, { generation: 0, commitIndex: logIndex(0) });
  }
  for (let first = 1; first <= STARTS; first++) {
    const read = store.read(logIndex(first), logIndex(ENTRIES), Number.POSITIVE_INFINITY);
    expect(read.length).toBe(ENTRIES - first + 1);
  }
});
