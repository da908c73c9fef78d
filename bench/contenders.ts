/** The clusters that a scenario compares: Balsa and etcd, or two commits of Balsa. */
import type { Lab, System } from "./lab";
import type { ClientProgram } from "./load/client-program";
import type { ClientChoice } from "./load/protocol";
import { balsaCluster } from "./peers/balsa";
import type { Cluster } from "./peers/cluster";
import { etcdCluster } from "./peers/etcd";
import type { SystemName } from "./results";
import { projectRoot } from "./revision";

export interface Contender {
  readonly name: SystemName;
  readonly create: (folder: string, nodes: number) => Cluster;
  /** `isBatched` selects a client that batches concurrent calls, as Balsa's always does. */
  readonly client: (urls: readonly string[], isBatched: boolean) => ClientChoice;
}

/** A checkout of Balsa. */
export interface Commit extends Contender {
  readonly name: "balsa" | "base" | "control";
  readonly root: string;
}

/** A running contender, with a client program that is connected to it. */
export interface RunningContender extends System {
  readonly peer: Cluster;
  readonly program: ClientProgram<"callers-program">;
}

const balsaAt = (name: Commit["name"], root: string): Commit => ({
  name,
  root,
  create: (folder, nodes) => balsaCluster(folder, { nodes, root }),
  client: (urls) => ({ library: "balsa", root, urls }),
});

export const BALSA_AND_ETCD: readonly Contender[] = [
  balsaAt("balsa", projectRoot),
  {
    name: "etcd",
    create: etcdCluster,
    client: (urls, isBatched) => ({ library: isBatched ? "etcd3, gathered" : "etcd3", urls }),
  },
];

/**
 * This tree and the checkout in `baseRoot`, each with its own client and server. A second copy of
 * the base shows how much identical systems differ.
 */
export const commitsAgainst = (baseRoot: string): readonly Commit[] => [
  balsaAt("balsa", projectRoot),
  balsaAt("base", baseRoot),
  balsaAt("control", baseRoot),
];

export async function startContender(
  lab: Lab,
  { client, create, name }: Contender,
  { isBatched = false, nodes = 3 } = {},
): Promise<RunningContender> {
  const peer = await lab.start((folder) => create(folder, nodes));
  const urls = (await peer.withLeaderAt(lab.pass)).map(({ url }) => url);
  return { name, peer, program: lab.startProgram("callers-program", client(urls, isBatched)) };
}
