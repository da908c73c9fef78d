import type { NodeId } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node";
import type { Invariant } from "../invariant";

/** Each peer's current connection, whose close has not been reported. */
type InUse = Map<NodeId, number>;

/**
 * The transport reports a link's close before the node uses another connection to that peer.
 * Otherwise, requests on the old link would hang.
 */
export const linksTellTheirEnd: Invariant = {
  name: "T2 links tell their end",
  watch: ({ cluster }, violate) => {
    const spoken = new Map<SimulatedNode, InUse>();
    const heard = new Map<SimulatedNode, InUse>();
    const use = (inUse: InUse | undefined, peer: NodeId, connection: number, who: string) => {
      const before = inUse?.get(peer) ?? connection;
      if (before !== connection) violate(`${who} ${peer}, and was not told the end of ${before}`);
      inUse?.set(peer, connection);
    };
    return {
      onBooted(node) {
        spoken.set(node, new Map());
        heard.set(node, new Map());
      },
      onSent(node, { connection, to }) {
        if (connection === null) return;
        use(spoken.get(node), to, connection, `node ${node.id} speaks on ${connection} to`);
      },
      onReceiving(node, from) {
        const connection = cluster.network.readingOf(node.id);
        if (connection === null) return;
        use(heard.get(node), from.nodeId, connection, `node ${node.id} hears on ${connection} of`);
      },
      onLost: (node, peer) => spoken.get(node)?.delete(peer),
      onUnheard: (node, peer) => heard.get(node)?.delete(peer),
    };
  },
};
