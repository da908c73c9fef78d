/** One of three nodes diverges and must soon stop serving. */
import type { Running } from "../../../src/simulation/node/node";
import type { Script } from "./script";

/** Longer than a cluster takes until its members compare themselves. Units: ms. */
const LEVEL_MS = 2500;

export const wrongCopy = (corrupt: (victim: Running) => void): Script => ({
  seedsMax: 1,
  play({ kit, read, run }) {
    const [victim] = kit.others(kit.leader());
    kit.run(LEVEL_MS);
    kit.set("key", "before").wait();
    kit.run(100);
    if (!victim?.running) throw new Error("the node is not running");
    run.wrongCopies.add(victim);
    corrupt(victim.running);
    kit.set("another", "right").wait();
    kit.run(4000);
    read(victim);
    kit.run(100);
  },
});
