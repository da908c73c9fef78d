/** Tests full disks that fail overwrites (btrfs, ZFS) or report the error only on sync (NFS). */
import { describe, expect, test } from "bun:test";
import type { DiskOperation } from "../../../src/simulation/disk/disk";
import { NoSpaceError } from "../../../src/store/ports";
import { StoreRig } from "../store-rig";

function errorOf(work: () => void): unknown {
  try {
    work();
  } catch (error) {
    return error;
  }
  return null;
}

const refused = (work: () => void): boolean => errorOf(work) instanceof NoSpaceError;

describe("a full disk on which overwrites and syncs fail", () => {
  /** Selects the operations on the log and hard state that fail with a full disk. */
  const fullFor = (rig: StoreRig, kinds: readonly DiskOperation["kind"][], times = Infinity) => {
    let refusals = 0;
    rig.disk.onOperation = ({ kind, name }) =>
      kinds.includes(kind) && /^(log|hard)-/.test(name) && refusals++ < times
        ? { kind: "noSpace", bytesTaken: 100 }
        : null;
  };

  test.each([["write"], ["sync"]] as const)(
    "releases the reserve first when a %s fails",
    (kind) => {
      const rig = new StoreRig();
      const opened = rig.open();
      rig.append(opened, 1);
      rig.clock.run();
      // Erasing the failed batch fails too.
      fullFor(rig, [kind], kind === "write" ? 2 : 1);
      rig.append(opened, 2);
      rig.clock.run();
      expect(opened.store.hasFreeSpace).toBe(false);
      expect([Number(opened.store.durableIndex), rig.fatal]).toEqual([3, []]);
      rig.disk.crash(() => 0);
      expect(Number(rig.open().store.lastIndex)).toBe(3);
    },
  );

  test("buffers a batch and erases its partial write before the next segment", () => {
    const rig = new StoreRig();
    const opened = rig.open();
    rig.append(opened, 1, { bytes: 3000 });
    rig.clock.run();
    fullFor(rig, ["write"]);
    expect(refused(() => rig.append(opened, 2))).toBe(true);
    expect(refused(() => rig.append(opened, 1, { bytes: 3000 }))).toBe(true);
    rig.disk.onOperation = () => null;
    rig.append(opened, 1, { bytes: 3000 });
    rig.clock.run();
    rig.disk.crash(() => 0);
    expect([Number(rig.open().store.lastIndex), rig.fatal]).toEqual([2, []]);
  });

  test("rewrites data lost by a failed sync before it reports anything as durable", () => {
    const rig = new StoreRig();
    const opened = rig.open();
    rig.append(opened, 1);
    rig.clock.run();
    fullFor(rig, ["sync"]);
    rig.append(opened, 2);
    rig.append(opened, 1);
    rig.clock.run();
    expect(refused(() => rig.append(opened, 1))).toBe(true);
    opened.store.rewriteDurableMark();
    rig.clock.run();
    expect([Number(opened.store.durableIndex), rig.fatal]).toEqual([1, []]);
    rig.disk.onOperation = () => null;
    opened.store.rewriteDurableMark();
    rig.clock.run();
    expect(Number(opened.store.durableIndex)).toBe(4);
    rig.append(opened, 1);
    rig.clock.run();
    rig.disk.crash(() => 0);
    expect(Number(rig.open().store.lastIndex)).toBe(5);
  });

  test.each([["write"], ["sync"]] as const)("retries a vote whose %s fails", (kind) => {
    const rig = new StoreRig();
    const opened = rig.open();
    fullFor(rig, [kind]);
    rig.vote(opened, 2);
    rig.clock.run();
    expect(rig.fatal).toEqual([]);
    rig.disk.onOperation = () => null;
    opened.store.rewriteDurableMark();
    rig.clock.run();
    rig.disk.crash(() => 0);
    expect(Number(rig.open().recovered.hardState.votedFor)).toBe(2);
  });

  test.each(["write", "sync"])("reports a term whose %s fails, but not a failed mark", (kind) => {
    const rig = new StoreRig();
    const opened = rig.open();
    const { store } = opened;
    store.persistHardState({ term: 5, votedFor: null }, () => {});
    expect(store.termDurability(5)).toBe("pending");
    rig.append(opened, 1);
    rig.clock.run();
    fullFor(rig, [kind]);
    store.rewriteDurableMark();
    rig.clock.run();
    expect(store.termDurability(5)).toBe("durable");
    store.persistHardState({ term: 6, votedFor: null }, () => {});
    rig.clock.run();
    expect([store.termDurability(5), store.termDurability(6)]).toEqual(["durable", "noSpace"]);
    rig.disk.onOperation = () => null;
    store.rewriteDurableMark();
    expect(store.termDurability(6)).toBe("pending");
    rig.clock.run();
    expect(store.termDurability(6)).toBe("durable");
  });

  test("does not prevent closing or reopening the store", () => {
    const rig = new StoreRig();
    const opened = rig.open();
    fullFor(rig, ["write", "sync"]);
    rig.vote(opened, 2);
    rig.clock.run();
    rig.close(opened);
    expect(errorOf(() => rig.open())).toMatchObject({ code: "disk_full" });
    rig.disk.onOperation = () => null;
    rig.open();
  });
});
