import { Snapshotter } from "../../../src/actors/snapshots/snapshotter.actor";
import { FULL_DISK_LIVENESS } from "../check-names";
import { type Mutant, replace } from "./mutant";
import { onRequest } from "./script";

export const fullDiskWaits: Mutant = {
  id: "full-disk-waits",
  bug: "A node whose log has filled its disk waits for the next scheduled snapshot.",
  source: "ours: writes failed for minutes although a small snapshot would free the log",
  caughtBy: [FULL_DISK_LIVENESS],
  patches: (countCall) => [
    replace<Snapshotter["onSpaceChanged"]>(
      Snapshotter.prototype,
      "onSpaceChanged",
      () => countCall,
    ),
  ],
  script: {
    setup: {
      nodes: 1,
      segmentBytesMax: 2048,
      history: { historyBytes: 200, historyAgeMs: 0 },
      snapshots: { ...onRequest, logBytesMin: 4000 },
    },
    seedsMax: 1,
    play({ demand, kit, write }) {
      const node = kit.leader();
      node.disk.capacityBytes = node.disk.usedBytes + 20_000;
      const hasFreeSpace = () => node.running?.log.hasFreeSpace === true;
      for (let count = 0; hasFreeSpace(); count++) {
        write(node, `${count}`.padEnd(200));
        kit.run(20);
      }
      demand(FULL_DISK_LIVENESS, hasFreeSpace, 5000);
    },
  },
};
