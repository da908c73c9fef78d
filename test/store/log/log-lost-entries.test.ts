/** A node whose log was truncated must start and detect that it has lost entries. */
import { describe, expect, test } from "bun:test";
import { logIndex } from "../../../src/model/types";
import { FIRST_BATCH_OFFSET } from "../../../src/store/log/segment-format";
import { StoreRig } from "../store-rig";
import { fourBatches, largeSegments, loseNothing, SEGMENT } from "./damaged-log";

/** The end offsets of the log's four batches. */
const LOG_BYTES = 872;

describe("a log that ends below its durable mark", () => {
  /** A clean close syncs the mark, which records entry 8 as durable. */
  function closed() {
    const rig = new StoreRig(largeSegments);
    const opened = rig.open();
    for (let batch = 0; batch < 4; batch++) rig.append(opened, 2);
    rig.close(opened);
    rig.isDamaged = true;
    return rig;
  }

  // Ends within an entry, between entries, within a header, between batches, within the head.
  test.each([
    [832, 7],
    [821, 7],
    [702, 6],
    [690, 6],
    [40, 0],
    [10, 0],
    [0, 0],
  ])("recovers after truncation at byte %d with %d entries and reports the loss", (size, last) => {
    const rig = closed();
    rig.disk.cut(SEGMENT, size);
    const { recovered, store } = rig.open();
    expect(store.lastIndex).toBe(logIndex(last));
    expect(recovered.lostUpTo).toBe(logIndex(8));
  });

  test("is detected after truncation at any byte, even within a record header", () => {
    for (let size = 0; size < LOG_BYTES; size++) {
      const rig = closed();
      rig.disk.cut(SEGMENT, size);
      expect([size, rig.open().recovered.lostUpTo]).toEqual([size, logIndex(8)]);
    }
  });

  test("is detected if the segment file is missing", () => {
    const rig = closed();
    rig.disk.lose(SEGMENT);
    expect(rig.open().recovered.lostUpTo).toBe(logIndex(8));
  });

  test("is reported across restarts until the log reaches the mark again", () => {
    const rig = closed();
    rig.disk.cut(SEGMENT, 532);
    const first = rig.open();
    expect(first.recovered.lostUpTo).toBe(logIndex(8));
    const missing = 7 - first.store.lastIndex;
    rig.append(first, missing);
    rig.close(first);
    const second = rig.open();
    expect(second.recovered.lostUpTo).toBe(logIndex(8));
    rig.append(second, 1);
    rig.close(second);
    expect(rig.open().recovered.lostUpTo).toBe(null);
  });

  test("is detected after a kill once the mark was synced", () => {
    const rig = fourBatches((cut, { store }) => {
      store.rewriteDurableMark();
      cut.clock.run();
    });
    rig.disk.cut(SEGMENT, 532);
    expect(rig.open().recovered.lostUpTo).toBe(logIndex(6));
  });

  test("is detected after a kill even if only the log was synced", () => {
    const rig = new StoreRig(largeSegments);
    rig.isDamaged = true;
    const opened = rig.open();
    rig.append(opened, 2);
    rig.clock.run();
    rig.disk.kill();
    rig.disk.cut(SEGMENT, FIRST_BATCH_OFFSET);
    expect(rig.open().recovered.lostUpTo).toBe(logIndex(2));
  });

  test("is detected again after a power failure during recovery", () => {
    /** The only mark is in the page cache when the process dies. */
    const cutShort = () => {
      const rig = new StoreRig(largeSegments);
      rig.isDamaged = true;
      rig.append(rig.open(), 2);
      rig.clock.run();
      rig.disk.kill();
      rig.disk.cut(SEGMENT, FIRST_BATCH_OFFSET);
      return rig;
    };
    const kinds: string[] = [];
    const whole = cutShort();
    whole.disk.onOperation = ({ kind }) => {
      kinds.push(kind);
      return null;
    };
    whole.open();
    const synced = kinds.indexOf("sync") + 1;
    expect(kinds.length - synced).toBeGreaterThan(5);
    for (let operation = synced; operation < kinds.length; operation++) {
      const rig = cutShort();
      rig.dieAt(operation);
      expect(rig.survives(() => rig.open())).toBe(false);
      rig.disk.crash(() => 0);
      rig.disk.onOperation = () => null;
      expect([operation, rig.open().recovered.lostUpTo]).toEqual([operation, logIndex(2)]);
    }
  });

  test("is detected without rewriteDurableMark once enough bytes were appended", () => {
    const rig = new StoreRig({ ...largeSegments, markEveryBytes: 300 });
    rig.isDamaged = true;
    const opened = rig.open();
    for (let batch = 0; batch < 3; batch++) {
      rig.append(opened, 2);
      rig.clock.run();
    }
    rig.disk.crash(() => 0);
    rig.disk.cut(SEGMENT, 332);
    // Batches have 214 bytes. The second exceeds the limit, and the third does not reach it again.
    expect(rig.open().recovered.lostUpTo).toBe(logIndex(4));
  });

  test("is detected after the log has rolled to a new segment", () => {
    const rig = new StoreRig({ ...largeSegments, segmentBytesMax: 500 });
    rig.isDamaged = true;
    const opened = rig.open();
    for (let batch = 0; batch < 3; batch++) rig.append(opened, 2);
    rig.clock.run();
    rig.disk.crash(() => 0);
    const [first, second] = rig.disk.list().filter((name) => name.startsWith("log-"));
    rig.disk.lose(second ?? "");
    rig.disk.cut(first ?? "", 300);
    expect(rig.open().recovered.lostUpTo).toBe(logIndex(4));
  });

  test("is detected if a lost truncation brings replaced entries back", () => {
    const rig = new StoreRig({ ...largeSegments, segmentBytesMax: 500 });
    rig.isDamaged = true;
    const opened = rig.open();
    rig.append(opened, 4);
    rig.append(opened, 2, { first: 2 });
    rig.clock.run();
    opened.store.rewriteDurableMark();
    rig.clock.run();
    rig.disk.crash(loseNothing);
    const [, second] = rig.disk.list().filter((name) => name.startsWith("log-"));
    rig.disk.cut(second ?? "", FIRST_BATCH_OFFSET);
    const { recovered, store } = rig.open();
    // The old entries 2 to 4 are back, although replacements of 2 and 3 may have been acknowledged.
    expect(store.lastIndex).toBe(logIndex(4));
    expect(recovered.lostUpTo).toBe(logIndex(5));
  });

  /** A truncated log plus one durable entry, which Raft considers sufficient. */
  function released() {
    const rig = closed();
    rig.disk.cut(SEGMENT, 532);
    const opened = rig.open();
    rig.append(opened, 1);
    rig.clock.run();
    opened.store.clearLostEntries();
    return { rig, opened };
  }

  test("is no longer reported after clearLostEntries", () => {
    const { rig, opened } = released();
    opened.store.clearLostEntries();
    const { syncs } = opened.store;
    rig.clock.run();
    expect(opened.store.syncs - syncs).toBe(1);
    rig.disk.crash(() => 0);
    const again = rig.open();
    expect(again.recovered.lostUpTo).toBe(null);
    expect(again.store.lastIndex).toBe(opened.store.lastIndex);
  });

  test("is still reported if the power fails before clearLostEntries is durable", () => {
    const { rig } = released();
    rig.disk.crash(() => 0);
    expect(rig.open().recovered.lostUpTo).toBe(logIndex(8));
  });

  test("is detected again if it is truncated after clearLostEntries", () => {
    const { rig, opened } = released();
    rig.clock.run();
    const { lastIndex } = opened.store;
    rig.disk.kill();
    rig.disk.cut(SEGMENT, 332);
    expect(rig.open().recovered.lostUpTo).toBe(lastIndex);
  });

  test("clearLostEntries writes nothing if no entries were lost", () => {
    const rig = new StoreRig(largeSegments);
    const { store } = rig.open();
    const { syncs } = store;
    store.clearLostEntries();
    rig.clock.run();
    expect(store.syncs).toBe(syncs);
  });

  test("is not reported after a regular truncation", () => {
    const rig = new StoreRig(largeSegments);
    const opened = rig.open();
    rig.append(opened, 5);
    rig.clock.run();
    opened.store.rewriteDurableMark();
    rig.clock.run();
    rig.append(opened, 1, { first: 2 });
    rig.clock.run();
    rig.disk.crash(loseNothing);
    expect(rig.open().store.lastIndex).toBe(logIndex(2));
  });
});
