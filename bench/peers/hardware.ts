/** Runs the nodes of any product on the same slow disks, or at distant sites. */
import { freePort } from "../../test/cluster/harness/ports";
import { SlowDisk } from "../../test/cluster/harness/slow-disk";
import { slowProxy } from "../../test/cluster/harness/slow-proxy";
import { Cluster } from "./cluster";

/** Returns the port on which a node listens when its peers dial `port`. */
export type ListenPort = (port: number) => number;

/** Puts a proxy in front of each peer port. Clients bypass it, as if they were at the site. */
export const behindProxies =
  (roundTripMs: number, resources: AsyncDisposableStack): ListenPort =>
  (port) => {
    const listenPort = freePort();
    resources.use(slowProxy(port, listenPort, () => ({ roundTripMs })));
    return listenPort;
  };

/** A cluster whose nodes each have a slow disk. */
export class SlowDiskCluster extends Cluster {
  /** In the order of `nodes`. */
  readonly disks: readonly SlowDisk[];

  constructor({ product }: Cluster, folder: string) {
    const slowed = product.nodes.map((node, at) => {
      const disk = new SlowDisk(folder, at);
      return { ...node, disk, command: [...disk.wrapper, ...node.command] };
    });
    super({ ...product, nodes: slowed }, folder);
    this.disks = slowed.map(({ disk }) => disk);
  }

  setSyncMs(ms: number): void {
    for (const disk of this.disks) disk.setSyncMs(ms);
  }

  /** Completes no sync of the leader for `ms`. */
  async stallLeader(ms: number): Promise<void> {
    const { leader } = await this.leadership();
    await this.disks[this.nodes.indexOf(leader)]?.whileStalled(() => Bun.sleep(ms));
  }
}
