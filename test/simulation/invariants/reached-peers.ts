import type { NodeId } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node";
import type { Invariant } from "../invariant";

/**
 * I18: a node counts on nobody whose link has closed: it would transfer leadership to one that is
 * gone, or believe what an earlier life has said.
 */
export const reachedPeers: Invariant = {
  name: "I18 reached peers",
  watch: (_, violate) => {
    const lost = new Map<SimulatedNode, Set<NodeId>>();
    /** Met within the same event: the link that closed was an old one. */
    const met = new Map<SimulatedNode, Set<NodeId>>();
    const note = (map: typeof lost, node: SimulatedNode, peer: NodeId) =>
      map.set(node, new Set(map.get(node)).add(peer));
    return {
      onLost: (node, peer) => note(lost, node, peer),
      onMet: (node, { nodeId }) => note(met, node, nodeId),
      onEvent() {
        for (const [node, peers] of lost) {
          for (const peer of peers) {
            if (met.get(node)?.has(peer)) continue;
            if (!node.running?.actor.raft.context.peers.has(peer)) continue;
            violate(`node ${node.id} counts on node ${peer}, whose link has closed`);
          }
        }
        lost.clear();
        met.clear();
      },
    };
  },
};
