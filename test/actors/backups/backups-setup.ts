/** What the quick and the slow tests of `backups` share. */
import { drainMicrotasks } from "bun:jsc";
import { SimulatedCluster } from "../../../src/simulation/cluster/cluster";
import { Simulation } from "../../../src/simulation/cluster/simulation";
import { BackupStore } from "../../checker/environment/backup-store";

export const INTERVAL_MS = 5000;

export function scheduled(nodes = 1) {
  const cluster = new SimulatedCluster({ seed: 1, nodes });
  cluster.runMicrotasks = drainMicrotasks;
  const store = new BackupStore(cluster, { intervalMs: INTERVAL_MS, keep: 2, keepDays: 0 });
  const kit = new Simulation(cluster);
  cluster.boot();
  kit.until(() => store.uploads.length === 1);
  const change = (text: string) => {
    kit.set("key", text).wait();
    kit.run(INTERVAL_MS + 500);
  };
  return { change, kit, store, revisions: () => store.backups.map((one) => one.revision) };
}
