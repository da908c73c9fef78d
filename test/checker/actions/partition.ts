import { type NodeId, nodeId } from "../../../src/model/types";
import { NODES_MAX } from "../../../src/simulation/cluster/cluster";
import type { Seeded } from "../../../src/simulation/runtime/seeded";
import type { Run } from "../run";
import { type ActionKind, hostCount } from "../scenario";

const shapes = ["isolateOne", "isolateLeader", "split", "bridge", "ring", "oneWay"] as const;
type Shape = (typeof shapes)[number];

interface Params {
  readonly shape: Shape;
  /** A random order of the nodes, from which the groups are taken. */
  readonly order: readonly number[];
  /** Where the nodes that have been added by ID are inserted into `order`, one after another. */
  readonly addedPositions?: readonly number[];
  readonly ms: number;
}

/** Partitions the network in one of the shapes that are known to cause bugs. */
export const partition: ActionKind<Params> = {
  name: "partition",
  group: "fault",
  draw(random: Seeded, { setup }) {
    const hosts = hostCount(setup);
    const shape = random.pick(shapes);
    const order = random.shuffled(Array.from({ length: hosts }, (_, position) => position + 1));
    const ms = Math.round(random.exponential(random.pick([200, 1000, 4000])));
    if (!setup.churn) return { shape, order, ms };
    const positions = random.fork(`added to ${order} for ${ms} ms`);
    const addedPositions = Array.from({ length: NODES_MAX - hosts }, (_, earlier) =>
      positions.whole(0, hosts + earlier),
    );
    return { shape, order, addedPositions, ms };
  },
  perform(run, { shape, order, addedPositions = [], ms }) {
    const ids = order.map(nodeId);
    for (const position of addedPositions) {
      const added = run.cluster.nodes[ids.length];
      if (added) ids.splice(position, 0, added.host);
    }
    run.cluster.network.heal();
    for (const [a, b] of cutsOf(run, shape, ids)) run.cluster.network.cut(a, b);
    run.later(ms, () => run.cluster.network.heal());
  },
};

type Cut = readonly [from: NodeId, to: NodeId];

function cutsOf(run: Run, shape: Shape, ids: readonly NodeId[]): readonly Cut[] {
  const [first, second] = ids;
  if (first === undefined || second === undefined) return [];
  const all = ids.flatMap((a) => ids.filter((b) => b !== a).map((b): Cut => [a, b]));
  const position = (id: NodeId) => ids.indexOf(id);
  const half = Math.ceil(ids.length / 2);
  switch (shape) {
    case "isolateOne":
      return all.filter((cut) => cut.includes(first));
    case "isolateLeader": {
      const leader = run.cluster.leader()?.host ?? first;
      return all.filter((cut) => cut.includes(leader));
    }
    case "split":
      return all.filter(([a, b]) => position(a) < half !== position(b) < half);
    case "bridge":
      // Two sides that are bridged only by the first node.
      return all.filter(
        ([a, b]) =>
          a !== first && b !== first && position(a) <= half - 1 !== position(b) <= half - 1,
      );
    case "ring":
      return all.filter(([a, b]) => {
        const distance = Math.abs(position(a) - position(b));
        return distance !== 1 && distance !== ids.length - 1;
      });
    case "oneWay":
      return all.filter(([a]) => a === first);
  }
}
