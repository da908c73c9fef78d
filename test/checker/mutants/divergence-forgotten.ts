import { Markers } from "../../../src/store/directory/markers";
import { distrust } from "../actions/distrust";
import { CORRUPTION_DETECTED } from "../check-names";
import { type Mutant, replace } from "./mutant";

export const divergenceForgotten: Mutant = {
  id: "full-disk-forgets-divergence",
  bug: "A diverged node leaves no marker on a full disk, and restarts with its old data.",
  source: "Balsa 0.11.0",
  caughtBy: [CORRUPTION_DETECTED],
  patches: (countCall) => [replace(Markers.prototype, "markCorruptOnFullDisk", () => countCall)],
  script: {
    seedsMax: 1,
    play({ demand, kit, run }) {
      kit.set("key", "value").wait();
      kit.run(500);
      const node = kit.leader();
      node.disk.capacityBytes = 0;
      run.cluster.act(() => distrust.perform(run, { node: node.host, downMs: 100 }, 0));
      // The first start fails, because the disk is still full.
      kit.run(500);
      node.disk.capacityBytes = Number.POSITIVE_INFINITY;
      kit.boot(node);
      demand(CORRUPTION_DETECTED, () => Boolean(node.running?.recovered.discarded), 1000);
      kit.set("key", "later").wait();
    },
  },
};
