import type { NodeId } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { CLOSED_LINKS_REPORTED } from "../check-names";
import type { Invariant } from "./invariant";

/** Each peer's current connection, whose close has not been reported. */
type InUse = Map<NodeId, number>;

/**
 * The transport reports a link's close before the node uses another connection to that peer.
 * Otherwise, requests on the old link would hang.
 */
export const closedLinksReported: Invariant = {
  name: CLOSED_LINKS_REPORTED,
  watch: ({ cluster }, violate) => {
    const outbound = new Map<SimulatedNode, InUse>();
    const inbound = new Map<SimulatedNode, InUse>();
    const use = (inUse: InUse | undefined, peer: NodeId, connection: number, prefix: string) => {
      const before = inUse?.get(peer) ?? connection;
      if (before !== connection) violate(`${prefix} ${peer} before ${before} was reported closed`);
      inUse?.set(peer, connection);
    };
    return {
      onBooted(node) {
        outbound.set(node, new Map());
        inbound.set(node, new Map());
      },
      onSent(node, { connection, to }) {
        if (connection === null) return;
        use(outbound.get(node), to, connection, `node ${node.id} sends on ${connection} to`);
      },
      onReceiving(node, from) {
        const connection = cluster.network.readingOf(node.host);
        if (connection === null) return;
        use(
          inbound.get(node),
          from.nodeId,
          connection,
          `node ${node.id} receives on ${connection} from`,
        );
      },
      onLost: (node, peer) => outbound.get(node)?.delete(peer),
      onUnheard: (node, peer) => inbound.get(node)?.delete(peer),
    };
  },
};
