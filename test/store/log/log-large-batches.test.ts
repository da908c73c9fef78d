/** Large batches extend a segment without zeros being written first. */
import { expect, test } from "bun:test";
import { NoSpaceError } from "../../../src/store/ports";
import { randomFrom } from "../../support/seeded-random";
import { StoreRig } from "../store-rig";

const limits = {
  segmentBytesMax: 100_000,
  preallocateBytes: 4096,
  largeBatchBytes: 5000,
  reserveBytes: 2048,
};

function trailingZeros(rig) {
  const file = rig.disk.file("log-00000001-0000000000000001.balsa");
  return file.size - 1 - file.read(0, file.size).findLastIndex((byte) => byte !== 0);
}

test("only a small batch preallocates, and its zeros follow the large batch", () => {
  const rig = new StoreRig(limits);
  const opened = rig.open();
  rig.append(opened, 1, { bytes: 4000 });
  rig.append(opened, 2, { bytes: 2600 });
  const { size } = rig.disk.file("log-00000001-0000000000000001.balsa");
  expect(size).toBeLessThan(opened.store.bytesWritten + 100);
  rig.append(opened, 1);
  expect(trailingZeros(rig)).toBeGreaterThan(3900);
  rig.close(opened);
  expect(rig.open().store.lastIndex).toBe(4);
});

test.each([0, 1, 100, 3000, 7000])("erases a large batch that exceeds %d free bytes", (free) => {
  const rig = new StoreRig(limits);
  const opened = rig.open();
  rig.append(opened, 1, { bytes: 6000 });
  rig.clock.run();
  rig.leaveRoom(free);
  expect(() => rig.append(opened, 10, { bytes: 1000 })).toThrow(NoSpaceError);
  rig.disk.crash(randomFrom(free + 1).random);
  rig.leaveRoom(100_000);
  expect(rig.open().store.lastIndex).toBe(1);
});
