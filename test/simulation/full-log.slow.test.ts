/** A node whose own log has filled its disk frees it with snapshots. */
import { expect, test } from "bun:test";
import { FULL_DISK_LIVENESS } from "../checker/check-names";
import { onRequest, playScript } from "../checker/mutants/script";

const setupOf = (nodes) => ({
  nodes,
  segmentBytesMax: 2_048,
  history: { historyBytes: 200, historyAgeMs: 0 },
  snapshots: { ...onRequest, logBytesMin: 4_000 },
});

test.each([1, 3])("%d nodes free their disks each time, without waiting for the timer", (nodes) => {
  const play = ({ demand, kit, write }) => {
    kit.leader();
    for (const { disk } of kit.nodes) disk.capacityBytes = disk.usedBytes + 20_000;
    const hasFreeSpace = () =>
      kit.nodes.filter(({ running }) => running.log.hasFreeSpace).length > nodes / 2;
    let shortages = 0;
    for (let count = 0; count < 300; count++) {
      write(kit.leader(), `${count}`.padEnd(200));
      kit.run(20);
      if (!hasFreeSpace()) shortages++;
      demand(FULL_DISK_LIVENESS, hasFreeSpace, 5_000);
    }
    expect(shortages).toBeGreaterThan(1);
  };
  playScript({ setup: setupOf(nodes), seedsMax: 1, play }, "full log", {});
});

test("a disk that snapshots cannot relieve causes no loop of them", () => {
  const play = ({ kit, write }) => {
    const node = kit.leader();
    const { disk, running } = node;
    const lastIndexes = new Set();
    for (let step = 0; step < 3_000; step++) {
      // Another program takes whatever is freed, apart from what a snapshot needs.
      if (step > 1_000) disk.capacityBytes = Math.min(disk.capacityBytes, disk.usedBytes + 1_500);
      if (step % 20 === 0) write(node, `${step}`.padEnd(200));
      kit.run(10);
      lastIndexes.add(running.snapshots.published[0]?.lastIndex);
    }
    lastIndexes.delete(undefined);
    expect([running.log.hasFreeSpace, lastIndexes.size]).toEqual([false, 2]);
  };
  playScript({ setup: setupOf(1), seedsMax: 1, play }, "other data", {});
});
