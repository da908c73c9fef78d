import { describe, expect, test } from "bun:test";
import { SimulatedDisk } from "../../../src/simulation/disk/disk";
import { ProcessDiedError } from "../../../src/simulation/disk/disk-faults";
import { SECTOR_BYTES } from "../../../src/simulation/disk/stored-file";
import { NoSpaceError } from "../../../src/store/ports";
import { FakeClock } from "../../support/fake-clock";
import { randomFrom } from "../../support/seeded-random";

/** Draws that lose everything a power loss may lose. */
const loseAll = () => 0;
/** Draws that keep everything. */
const keepAll = () => 0.3;

function mounted() {
  const disk = new SimulatedDisk();
  const clock = new FakeClock();
  return { disk, clock, files: disk.mount(clock) };
}
const bytes = (length: number, fill: number) => new Uint8Array(length).fill(fill);
const contents = (disk: SimulatedDisk, name: string) => [...disk.file(name).read(0, 1e6)];

describe("the simulated disk", () => {
  test("keeps synced names and data through a power loss", () => {
    const { disk, files } = mounted();
    const file = files.open("a", { create: true });
    file.write(0, bytes(3, 7));
    file.dataSync();
    files.syncDirectory();
    file.write(1, bytes(4, 9));
    disk.crash(loseAll);
    expect(contents(disk, "a")).toEqual([7, 7, 7]);
  });

  test("can lose a synced file whose directory entry was not synced", () => {
    const { disk, files } = mounted();
    files.open("a", { create: true }).dataSync();
    disk.crash(loseAll);
    expect(disk.list()).toEqual([]);
  });

  test("loses an unsynced rename and an unsynced removal", () => {
    const { disk, files } = mounted();
    files.open("a", { create: true });
    files.open("b", { create: true });
    files.syncDirectory();
    files.rename("a", "c");
    files.remove("b");
    expect(files.list()).toEqual(["c"]);
    disk.crash(loseAll);
    expect(disk.list()).toEqual(["a", "b"]);
  });

  test("may keep what was never synced", () => {
    const { disk, files } = mounted();
    files.open("a", { create: true }).write(0, bytes(2000, 5));
    disk.crash(keepAll);
    expect(contents(disk, "a")).toEqual([...bytes(2000, 5)]);
  });

  test("keeps, drops or tears each unsynced sector independently", () => {
    const seen = { kept: 0, dropped: 0, torn: 0 };
    for (let seed = 0; seed < 60; seed++) {
      const { disk, files } = mounted();
      const file = files.open("a", { create: true });
      file.write(0, bytes(8 * SECTOR_BYTES, 1));
      file.dataSync();
      files.syncDirectory();
      file.write(0, bytes(8 * SECTOR_BYTES, 2));
      disk.crash(randomFrom(seed).random);
      const after = contents(disk, "a");
      for (let sector = 0; sector < 8; sector++) {
        const part = after.slice(sector * SECTOR_BYTES, (sector + 1) * SECTOR_BYTES);
        if (part.every((byte) => byte === 2)) seen.kept++;
        else if (part.every((byte) => byte === 1)) seen.dropped++;
        else seen.torn++;
      }
    }
    expect(seen.kept).toBeGreaterThan(20);
    expect(seen.dropped).toBeGreaterThan(20);
    expect(seen.torn).toBeGreaterThan(20);
  });

  test("is deterministic for the same random numbers", () => {
    const images = [1, 2].map(() => {
      const { disk, files } = mounted();
      for (const name of ["b", "a"]) {
        files.open(name, { create: true }).write(0, bytes(5000, name.charCodeAt(0)));
      }
      files.syncDirectory();
      disk.crash(randomFrom(5).random);
      return disk.list().map((name) => contents(disk, name));
    });
    expect(images[0]).toEqual(images[1]);
  });

  test("makes writes durable when a sync that started after them completes", () => {
    const { disk, clock, files } = mounted();
    disk.syncDelayMs = () => 5;
    const file = files.open("a", { create: true });
    files.syncDirectory();
    const done: unknown[] = [];
    file.write(0, bytes(1, 1));
    file.startDataSync((error) => done.push(error));
    file.write(1, bytes(1, 2));
    expect(done).toEqual([]);
    clock.run();
    expect(done).toEqual([null]);
    disk.crash(loseAll);
    expect(contents(disk, "a")).toEqual([1]);
  });

  test("makes nothing durable during a hung sync", () => {
    const { disk, clock, files } = mounted();
    disk.syncDelayMs = () => null;
    const file = files.open("a", { create: true });
    files.syncDirectory();
    file.write(0, bytes(1, 1));
    file.startDataSync(() => expect.unreachable());
    clock.run();
    disk.crash(loseAll);
    expect(contents(disk, "a")).toEqual([]);
  });

  test("loses the writes of a failed sync, even though later reads and syncs succeed", () => {
    const { disk, files } = mounted();
    const file = files.open("a", { create: true });
    files.syncDirectory();
    file.write(0, bytes(3, 1));
    disk.onOperation = ({ kind }) => (kind === "sync" ? { kind: "ioError" } : null);
    expect(() => file.dataSync()).toThrow("EIO");
    disk.onOperation = () => null;
    file.dataSync();
    expect([...file.read(0, 3)]).toEqual([1, 1, 1]);
    disk.crash(keepAll);
    expect(contents(disk, "a")).toEqual([]);
  });

  test("writes what fits and then fails when full, until a file is removed", () => {
    const { disk, files } = mounted();
    disk.capacityBytes = 10;
    files.open("big", { create: true }).write(0, bytes(6, 1));
    const file = files.open("a", { create: true });
    expect(() => file.write(0, bytes(6, 2))).toThrow(NoSpaceError);
    expect(file.size()).toBe(4);
    file.write(0, bytes(4, 3));
    files.remove("big");
    file.write(4, bytes(2, 2));
    // Overwriting succeeds even if restored files exceed the capacity.
    disk.capacityBytes = 3;
    file.write(0, bytes(6, 4));
    expect(() => file.write(6, bytes(1, 4))).toThrow(NoSpaceError);
  });

  test("injects short writes, ENOSPC and EIO on demand", () => {
    const { disk, files } = mounted();
    const file = files.open("a", { create: true });
    let operations = 0;
    disk.onOperation = () => ({ kind: "shortWrite", bytesTaken: ++operations });
    file.write(0, bytes(5, 1));
    expect([operations, file.size()]).toEqual([3, 5]);
    disk.onOperation = () => ({ kind: "noSpace", bytesTaken: 1 });
    expect(() => file.write(5, bytes(5, 1))).toThrow(NoSpaceError);
    expect(file.size()).toBe(6);
    disk.onOperation = () => ({ kind: "ioError" });
    expect(() => file.write(0, bytes(5, 1))).toThrow("EIO");
    expect(() => file.read(0, 1)).toThrow("EIO");
    expect(() => files.rename("a", "b")).toThrow("EIO");
    disk.onOperation = () => null;
    disk.readOnly = true;
    expect(() => file.write(0, bytes(5, 1))).toThrow("EIO");
    expect(() => files.remove("a")).toThrow("EIO");
  });

  test("corrupts and truncates files at rest", () => {
    const { disk, files } = mounted();
    const file = files.open("a", { create: true });
    file.write(0, bytes(4, 0));
    file.dataSync();
    files.syncDirectory();
    disk.flipBit("a", 1, 3);
    disk.cut("a", 2);
    disk.crash(loseAll);
    expect(contents(disk, "a")).toEqual([0, 8]);
  });

  test("has an exclusive lock and rejects I/O from a dead process", () => {
    const { disk, clock, files } = mounted();
    files.lock();
    const file = files.open("a", { create: true });
    file.startDataSync(() => expect.unreachable());
    const other = disk.mount(clock);
    expect(() => other.lock()).toThrow("held by a running process");
    disk.onOperation = () => ({ kind: "crash" });
    expect(() => file.write(0, bytes(1, 1))).toThrow(ProcessDiedError);
    disk.onOperation = () => null;
    expect(() => file.write(0, bytes(1, 1))).toThrow(ProcessDiedError);
    clock.run();
    other.lock();
    expect(file.size()).toBe(0);
  });
});
