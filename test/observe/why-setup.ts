/** What the quick and the slow tests of `why` share. */
import type { NodeRef } from "../../src/simulation";
import { WatchedCluster } from "./watched-cluster";

/** Three connected nodes with a leader, after a healthy period. */
export function settled(options: { readonly snapshotEntries?: number } = {}) {
  const cluster = new WatchedCluster({ seed: 1, nodes: 3, streams: true, ...options });
  const { sim } = cluster;
  const leader = sim.leader();
  sim.run(1000);
  const [one = leader, other = leader] = sim.others(leader);
  const factOf = (ref: NodeRef, about: string) =>
    cluster.why(ref).facts.find((fact) => fact.about === about);
  const pickFollower = (ref: NodeRef, follower: NodeRef) =>
    cluster.why(ref).followers.find(({ id }) => id === sim.node(follower).id);
  return { cluster, sim, leader, one, other, factOf, pickFollower };
}
