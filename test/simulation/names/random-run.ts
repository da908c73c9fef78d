/** A random life of a named cluster, with wiped disks, crashes, partitions and stale peer lists. */
import { calmNetwork } from "../../../src/simulation/network";
import { type NamedCluster, unfounded } from "./named-cluster";
import type { NamedNode } from "./named-node";

const FOUNDING_FAULTS = 8;
const FAULTS = 16;

/** Throws `InvariantViolation`. */
export function runRandomLife(seed: string): NamedCluster {
  const { cluster, five, three } = unfounded(seed);
  const random = cluster.random.fork("faults");
  cluster.network.faults = { ...calmNetwork, delayMsMean: random.pick([0.5, 5, 30]) };
  let listed = random.pick([three, three, five]);
  const partition = () => {
    const side = five.filter(() => random.chance(0.4)).map(({ host }) => host);
    const rest = five.map(({ host }) => host).filter((host) => !side.includes(host));
    cluster.network.partition([side, rest]);
  };
  // Until there is a leader, no disk has data, so any number of them may be lost.
  const hasLeader = () => cluster.clusterId !== null;
  for (let left = FOUNDING_FAULTS; left > 0 && !hasLeader(); left--) {
    const node = random.pick(listed);
    random.pick([
      () => node.wipe(),
      () => node.kill(),
      () => Object.assign(node, { operationsUntilCrash: random.whole(1, 20) }),
      () => cluster.network.clog(node.host, random.pick(listed).host, random.whole(50, 1_500)),
    ])();
    for (const one of listed) if (random.chance(0.8)) one.start(listed);
    cluster.run(random.exponential(300), hasLeader);
  }
  converge(cluster, listed);
  for (let left = FAULTS; left > 0; left--) {
    const node = random.pick(five);
    random.pick([
      () => mayWipe(cluster, node) && node.wipe(),
      () => mayWipe(cluster, node) && node.wipe(),
      () => node.losePower(),
      () => node.terminate(),
      () => node.pause(random.whole(100, 15_000)),
      () => Object.assign(node, { operationsUntilCrash: random.whole(1, 40) }),
      partition,
      () => cluster.network.heal(),
      // Running nodes keep their lists until they restart.
      () => {
        listed = listed === three ? five : three;
      },
    ])();
    cluster.run(random.exponential(random.pick([300, 4_000])));
    for (const one of listed) if (random.chance(0.6)) one.start(listed);
  }
  cluster.network.heal();
  converge(cluster, five);
  return cluster;
}

/** A disk may be lost while the cluster is whole, or if it is not a voter's. */
function mayWipe(cluster: NamedCluster, node: NamedNode): boolean {
  const { configuration } = cluster;
  if (configuration === null || configuration.voters.length < 3) return false;
  const others = configuration.voters.filter(({ name }) => name !== node.name);
  const isWhole = others.every(({ id }) =>
    cluster.nodes.some(({ running }) => running?.identity.nodeId === id),
  );
  // Uncommitted changes could make any of the running nodes a voter, or remove one.
  const isSettled = cluster.nodes.every(({ running }) => {
    const context = running?.actor.raft.context;
    return (
      !context?.leadership || (context.configurations.at(-1)?.index ?? 0) <= context.commitIndex
    );
  });
  return isWhole && isSettled;
}

/** Restarts stopped nodes, as a supervisor does, until all of `listed` vote. */
function converge(cluster: NamedCluster, listed: readonly NamedNode[]): void {
  for (const node of cluster.nodes) node.operationsUntilCrash = Number.POSITIVE_INFINITY;
  cluster.onEvent = () => {
    for (const node of listed) node.start(listed);
  };
  cluster.settle(listed);
  cluster.onEvent = () => {};
}
