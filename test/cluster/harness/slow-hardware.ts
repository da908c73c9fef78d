/** A cluster with default timeouts whose disks and peer links can be slowed while it runs. */
import { renameSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type Cluster, type ClusterOptions, withCluster } from "./cluster";
import { freePort } from "./ports";
import { type LinkSpeed, slowProxy } from "./slow-proxy";
import { preloading } from "./wrappers";

/** The speed of all nodes. An absent field means full speed. */
export interface Hardware extends LinkSpeed {
  /** Added to each background sync. Syncs that block the process stay fast. */
  readonly syncMs?: number;
}

interface Options extends Omit<ClusterOptions, "flagsOf" | "wrapper"> {
  /** Required for `syncMs`. It preloads a file, so the nodes run from source. */
  readonly delaysSyncs?: boolean;
}

const PRELOAD = join(import.meta.dir, "slow-syncs.cjs");
const delayFile = (folder: string) => join(folder, "sync-delay");

function setSyncDelay(folder: string, syncMs = 0): void {
  writeFileSync(`${delayFile(folder)}.new`, `${syncMs}`);
  renameSync(`${delayFile(folder)}.new`, delayFile(folder));
}

/** Runs `scenario` on a writable cluster, which is fast until it calls `setHardware`. */
export async function withSlowHardware(
  options: Options,
  scenario: (cluster: Cluster, setHardware: (hardware: Hardware) => void) => Promise<void>,
): Promise<void> {
  using proxies = new DisposableStack();
  let current: Hardware = {};
  const slowed: ClusterOptions = {
    ...options,
    flagsOf: (_id, peerPort) => {
      const listenPort = freePort();
      proxies.use(slowProxy(peerPort, listenPort, () => current));
      return ["--peer", `127.0.0.1:${listenPort}`];
    },
    wrapper: (_id, folder) => {
      if (!options.delaysSyncs) return [];
      setSyncDelay(folder);
      return preloading(PRELOAD, { SYNC_DELAY_FILE: delayFile(folder) });
    },
  };
  await withCluster(slowed, (cluster) =>
    scenario(cluster, (hardware) => {
      if (hardware.syncMs && !options.delaysSyncs) throw new Error("syncMs needs delaysSyncs");
      current = hardware;
      setSyncDelay(cluster.folder, hardware.syncMs);
    }),
  );
}
