/** Tests how the durable mark classifies damage as a torn tail, corruption or lost entries. */
import { describe, expect, test } from "bun:test";
import { FatalError } from "../../../src/model/errors";
import { logIndex } from "../../../src/model/types";
import { FIRST_BATCH_OFFSET } from "../../../src/store/log/segment-format";
import { makeEntries, StoreRig } from "../store-rig";
import { fourBatches, largeSegments, loseNothing, refusal, SEGMENT } from "./damaged-log";

/** What `open` returns, or the code of the fault that stops the node. */
function ended<Result>(open: () => Result): Result | string {
  try {
    return open();
  } catch (error) {
    if (error instanceof FatalError) return error.code;
    throw error;
  }
}

describe("recovery", () => {
  test("restores every entry, its summary and the highest commit index", () => {
    const { recovered } = fourBatches().open();
    expect(recovered.entries.map(({ index }) => Number(index))).toEqual([1, 2, 3, 4, 5, 6, 7, 8]);
    expect(recovered.entries[0]).toEqual({
      index: logIndex(1),
      term: recovered.entries[0]?.term ?? expect.unreachable(),
      kind: "command",
      byteLength: 83,
      configuration: null,
    });
    expect(recovered).toMatchObject({ commitIndex: 6, lostUpTo: null, trimmed: null });
  });

  test("syncs data that a killed process had only written", () => {
    const rig = new StoreRig(largeSegments);
    const opened = rig.open();
    rig.append(opened, 3);
    rig.disk.kill();
    expect(rig.open().store.durableIndex).toBe(logIndex(3));
    rig.disk.crash(() => 0);
    expect(rig.open().store.lastIndex).toBe(logIndex(3));
  });

  test("rewrites data after a failed sync whose pages are marked clean", () => {
    const rig = new StoreRig(largeSegments);
    const opened = rig.open();
    rig.append(opened, 1);
    rig.clock.run();
    rig.disk.onOperation = ({ kind }) => (kind === "sync" ? { kind: "ioError" } : null);
    rig.append(opened, 3);
    rig.clock.run();
    expect(rig.fatal.map(({ code }) => code)).toEqual(["fsync_failed"]);
    rig.disk.onOperation = () => null;
    rig.disk.kill();
    expect(rig.open().store.durableIndex).toBe(logIndex(4));
    rig.disk.crash(() => 0);
    expect(rig.open().store.lastIndex).toBe(logIndex(4));
  });

  test("removes temporary files that a crash left behind", () => {
    const rig = new StoreRig(largeSegments);
    rig.close(rig.open());
    rig.disk.mount(rig.clock).open("identity.balsa.tmp", { create: true });
    rig.open();
    expect(rig.disk.list()).not.toContain("identity.balsa.tmp");
  });
});

describe("a torn tail above the durable mark", () => {
  // Each flipped bit hits batch 4: its header, its first entry, its second.
  test.each([
    [702, 6],
    [752, 6],
    [832, 7],
  ])("corrupt at byte %d is trimmed to entry %d and reported", (byte, lastIndex) => {
    const rig = fourBatches();
    rig.disk.flipBit(SEGMENT, byte);
    const { recovered, store } = rig.open();
    expect(store.lastIndex).toBe(logIndex(lastIndex));
    expect(recovered.trimmed).toMatch(/trimmed \d+ bytes from byte \d+ on/);
    expect(recovered.lostUpTo).toBe(null);
  });

  test("is trimmed durably, so later appends survive and nothing reappears", () => {
    const rig = fourBatches();
    rig.disk.flipBit(SEGMENT, 752);
    const opened = rig.open();
    rig.append(opened, 1);
    rig.clock.run();
    rig.disk.crash(() => 0);
    rig.isDamaged = false;
    const { recovered, store } = rig.open();
    expect(store.lastIndex).toBe(logIndex(7));
    expect(recovered.trimmed).toBe(null);
  });

  test("stays trimmed if that sync failed and the next start read only zeros", () => {
    const rig = fourBatches();
    rig.disk.flipBit(SEGMENT, 752);
    rig.disk.onOperation = ({ kind, name }) =>
      kind === "sync" && name === SEGMENT ? { kind: "ioError" } : null;
    expect(refusal(() => rig.open()).code).toBe("fsync_failed");
    rig.disk.onOperation = () => null;
    rig.disk.kill();
    const opened = rig.open();
    // The batch does not fit, so a new segment starts, which proves this one durable.
    rig.append(opened, 1, { bytes: largeSegments.segmentBytesMax });
    rig.clock.run();
    rig.disk.crash(() => 0);
    expect(rig.open().store.lastIndex).toBe(logIndex(7));
  });

  test("is trimmed together with intact but unsynced later batches", () => {
    const rig = fourBatches((_, { store }) => {
      store.append(makeEntries(7, 2), { generation: 0, commitIndex: logIndex(0) });
      store.append(makeEntries(9, 2), { generation: 0, commitIndex: logIndex(0) });
      store.append(makeEntries(7, 4), { generation: 1, commitIndex: logIndex(0) });
    });
    rig.disk.flipBit(SEGMENT, 752);
    const opened = rig.open();
    expect(opened.store.lastIndex).toBe(logIndex(6));
    expect(opened.recovered.trimmed).toContain("byte 690");
    rig.append(opened, 1);
    rig.close(opened);
    expect(rig.open().store.lastIndex).toBe(logIndex(7));
  });

  test("closes an incomplete batch, so a later torn write is classified separately", () => {
    const rig = fourBatches();
    rig.disk.flipBit(SEGMENT, 832);
    const opened = rig.open();
    rig.append(opened, 3);
    rig.disk.crash(loseNothing);
    rig.disk.flipBit(SEGMENT, 827);
    const { store, recovered } = rig.open();
    expect(store.lastIndex).toBe(logIndex(7));
    expect(recovered.trimmed).toContain("byte 821");
  });

  test("is trimmed with its batch header if no entry is left", () => {
    const rig = fourBatches();
    rig.disk.file(SEGMENT).write(738, new Uint8Array(1000));
    const { store, recovered } = rig.open();
    expect(store.lastIndex).toBe(logIndex(6));
    expect(recovered.trimmed).toContain("byte 690");
  });

  test("may contain zeros from an unwritten sector", () => {
    const rig = fourBatches();
    const hole = new Uint8Array(48);
    rig.disk.file(SEGMENT).write(690, hole);
    const { store, recovered } = rig.open();
    expect(store.lastIndex).toBe(logIndex(6));
    expect(recovered.trimmed).toContain("zeros between records");
  });

  test("silently drops a segment whose creation was interrupted", () => {
    const rig = fourBatches();
    const name = "log-00000002-0000000000000009.balsa";
    rig.disk.mount(rig.clock).open(name, { create: true }).write(0, new Uint8Array(100));
    const { store, recovered } = rig.open();
    expect(store.lastIndex).toBe(logIndex(8));
    expect(recovered.trimmed).toBe(null);
    expect(rig.disk.list()).not.toContain(name);
  });
});

describe("corruption at or below the durable mark", () => {
  // The header of batch 4 records batch 3 as durable, which covers every byte before 690.
  test.each([0, 12, 20, 40, 52, 102, 192, 267, 332, 482, 532, 689])(
    "stops the node if a later mark covers the corrupt byte %d",
    (byte) => {
      const rig = fourBatches();
      rig.disk.flipBit(SEGMENT, byte);
      const error = refusal(() => rig.open());
      expect(error.code).toBe("log_corrupted");
      expect(error.facts.file).toBe(`/simulated/${SEGMENT}`);
      expect(error.facts.offset).toBeLessThanOrEqual(byte);
      expect(byte - (error.facts.offset ?? 0)).toBeLessThan(83);
      expect(error.facts.nextStep).toContain("add a new one under a new id");
    },
  );

  test("never silently loses the newest batch after a kill right after its sync", () => {
    for (let byte = FIRST_BATCH_OFFSET; byte < FIRST_BATCH_OFFSET + 214; byte++) {
      const rig = new StoreRig(largeSegments);
      rig.isDamaged = true;
      const opened = rig.open({ onDurable: () => rig.disk.kill() });
      rig.append(opened, 2);
      rig.clock.run();
      rig.disk.flipBit(SEGMENT, byte, byte % 8);
      // A length past the end of the file looks like truncation, so the node must catch up to vote.
      const outcome = ended(() => rig.open().recovered.lostUpTo);
      const isNoticed = outcome === "log_corrupted" || outcome === logIndex(2);
      expect([byte, isNoticed]).toEqual([byte, true]);
    }
  });

  test("also stops the next start after a power failure", () => {
    const rig = new StoreRig(largeSegments);
    rig.isDamaged = true;
    const opened = rig.open({ onDurable: () => rig.disk.kill() });
    rig.append(opened, 2);
    rig.clock.run();
    rig.disk.flipBit(SEGMENT, FIRST_BATCH_OFFSET + 100);
    expect(refusal(() => rig.open()).code).toBe("log_corrupted");
    rig.disk.crash(() => 0);
    expect(refusal(() => rig.open()).code).toBe("log_corrupted");
  });

  test("ignores old marks once a later start has repaired the log", () => {
    const rig = new StoreRig(largeSegments);
    const first = rig.open();
    for (let batch = 0; batch < 4; batch++) rig.append(first, 1);
    rig.close(first);
    rig.isDamaged = true;
    rig.disk.cut(SEGMENT, FIRST_BATCH_OFFSET);
    const second = rig.open({ onDurable: () => {} });
    rig.append(second, 2);
    rig.disk.crash(loseNothing);
    // This is only a torn tail, because nothing from this start was durable yet.
    rig.disk.flipBit(SEGMENT, FIRST_BATCH_OFFSET + 100);
    expect(rig.open().recovered.trimmed).toContain("trimmed");
  });

  test("stops the node if only the hard state has the mark", () => {
    const rig = new StoreRig(largeSegments);
    const opened = rig.open();
    for (let batch = 0; batch < 4; batch++) rig.append(opened, 2);
    rig.close(opened);
    rig.isDamaged = true;
    rig.disk.flipBit(SEGMENT, 752);
    expect(refusal(() => rig.open()).code).toBe("log_corrupted");
  });

  test("stops the node if a later segment exists", () => {
    const rig = new StoreRig();
    rig.isDamaged = true;
    const opened = rig.open();
    rig.append(opened, 1, { bytes: 3000 });
    let writes = 0;
    rig.disk.onOperation = ({ kind, name }) =>
      kind === "write" && name.startsWith("log-00000002") && ++writes === 3
        ? { kind: "crash" }
        : null;
    expect(() => rig.append(opened, 1, { bytes: 3000 })).toThrow();
    rig.disk.onOperation = () => null;
    rig.disk.crash(() => 0);
    rig.disk.flipBit(SEGMENT, 532);
    expect(refusal(() => rig.open()).code).toBe("log_corrupted");
  });

  test("stops the node at an intact but misplaced record, regardless of the mark", () => {
    const rig = fourBatches();
    const file = rig.disk.file(SEGMENT);
    file.write(904, file.read(476, 214));
    const error = refusal(() => rig.open());
    expect(error.message).toContain("batch 3 is out of order");
    expect(error.facts.offset).toBe(904);
  });

  test("stops the node if a truncating batch is corrupt", () => {
    const rig = fourBatches((damaged, { store }) => {
      store.append(makeEntries(2, 1), { generation: 1, commitIndex: logIndex(0) });
      damaged.clock.run();
      store.append(makeEntries(3, 4), { generation: 1, commitIndex: logIndex(0) });
    });
    rig.disk.flipBit(SEGMENT, 692);
    expect(refusal(() => rig.open()).code).toBe("log_corrupted");
  });

  test("stops the node if an earlier segment is corrupt or missing", () => {
    for (const spoil of ["flip", "lose"] as const) {
      const rig = new StoreRig();
      rig.isDamaged = true;
      const opened = rig.open();
      for (let batch = 0; batch < 12; batch++) rig.append(opened, 1, { bytes: 1500 });
      rig.close(opened);
      const second = rig.disk.list().filter((name) => name.startsWith("log-"))[1] ?? "";
      if (spoil === "flip") rig.disk.flipBit(second, 2000);
      else rig.disk.lose(second);
      expect(refusal(() => rig.open()).code).toBe("log_corrupted");
    }
  });

  test("leaves the directory unlocked and unchanged", () => {
    const rig = fourBatches();
    rig.disk.flipBit(SEGMENT, 332);
    const before = rig.disk.file(SEGMENT).read(0, 10_000);
    refusal(() => rig.open());
    refusal(() => rig.open());
    expect(rig.disk.file(SEGMENT).read(0, 10_000)).toEqual(before);
  });
});
