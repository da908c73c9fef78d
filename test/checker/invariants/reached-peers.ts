import type { NodeId } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import { REACHED_PEERS } from "../check-names";
import type { Invariant } from "./invariant";

/**
 * A node stops treating a peer as reachable when its link closes. Otherwise it could transfer
 * leadership to a dead node or rely on state from before a restart.
 */
export const reachedPeers: Invariant = {
  name: REACHED_PEERS,
  watch: (_, violate) => {
    const lost = new Map<SimulatedNode, Set<NodeId>>();
    /** Peers that reconnected in the same event, so the closed link was an old one. */
    const connected = new Map<SimulatedNode, Set<NodeId>>();
    const note = (map: typeof lost, node: SimulatedNode, peer: NodeId) =>
      map.set(node, new Set(map.get(node)).add(peer));
    return {
      onLost: (node, peer) => note(lost, node, peer),
      onMet: (node, { nodeId }) => note(connected, node, nodeId),
      onEvent() {
        for (const [node, peers] of lost) {
          for (const peer of peers) {
            if (connected.get(node)?.has(peer)) continue;
            if (!inspect(node)?.context.peers.has(peer)) continue;
            violate(`node ${node.id} considers node ${peer} reachable after its link closed`);
          }
        }
        lost.clear();
        connected.clear();
      },
    };
  },
};
