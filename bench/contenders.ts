/** The clusters that a scenario compares: Balsa and etcd, or two commits. */
import { join } from "node:path";
import type { Lab, System } from "./lab";
import type { ClientProgram } from "./load/client-program";
import type { ClientChoice } from "./load/protocol";
import { balsaCluster, type ClusterOptions, snapshotBalsa } from "./peers/balsa";
import type { Cluster } from "./peers/cluster";
import { etcdCluster, snapshotEtcd } from "./peers/etcd";
import type { ContenderName } from "./results";
import { projectRoot } from "./revision";

export interface Contender {
  readonly name: ContenderName;
  readonly create: (folder: string, options?: ClusterOptions) => Cluster;
  /** `isBatched` selects a client that batches concurrent calls, as Balsa's always does. */
  readonly client: (urls: readonly string[], isBatched: boolean) => ClientChoice;
  /** Takes a snapshot of everything that is applied. */
  readonly snapshot: (cluster: Cluster) => Promise<void>;
}

/** A running contender, with a client program that is connected to it. */
export interface RunningContender extends System, Pick<Contender, "snapshot"> {
  readonly peer: Cluster;
  readonly program: ClientProgram<"callers-program">;
}

/** The client comes from the checkout in `root`, and by default the server does too. */
const balsaAt = (
  name: ContenderName,
  root: string,
  executable = join(root, "src/balsa.sh"),
): Contender => ({
  name,
  create: (folder, options) => balsaCluster(executable, folder, options),
  client: (urls) => ({ library: "balsa", root, urls }),
  snapshot: snapshotBalsa,
});

/** This tree from source, its native binary if one is given, and etcd. */
export const balsaAndEtcd = (nativeBinary: string | null): readonly Contender[] => [
  balsaAt("balsa", projectRoot),
  ...(nativeBinary === null ? [] : [balsaAt("native", projectRoot, nativeBinary)]),
  {
    name: "etcd",
    create: (folder, options) =>
      etcdCluster(folder, options?.nodes, options?.listenPort, options?.isSecure),
    client: (urls, isBatched) => ({ library: isBatched ? "etcd3, gathered" : "etcd3", urls }),
    snapshot: snapshotEtcd,
  },
];

/**
 * This tree and the checkout in `baseRoot`, each with its own client and server. A second copy of
 * the base shows how much identical systems differ.
 */
export const commitsAgainst = (baseRoot: string): readonly Contender[] => [
  balsaAt("balsa", projectRoot),
  balsaAt("base", baseRoot),
  balsaAt("control", baseRoot),
];

export async function startContender(
  lab: Lab,
  { client, create, name, snapshot }: Contender,
  { isBatched = false, nodes = 3 } = {},
): Promise<RunningContender> {
  const peer = await lab.start((folder) => create(folder, { nodes }));
  const urls = (await peer.withLeaderAt(lab.pass)).map(({ url }) => url);
  const program = lab.startProgram("callers-program", client(urls, isBatched));
  return { name, peer, program, snapshot };
}
