import { crc32 } from "../../../src/base/crc32";
import type { Incarnation, NodeId } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { LINK_INTEGRITY } from "../check-names";
import type { Invariant } from "./invariant";

/** The messages sent on a connection, and how many have been received. */
interface SentMessages {
  readonly from: NodeId;
  readonly incarnation: Incarnation | undefined;
  readonly to: NodeId;
  /** Checksums of the messages, in the order of sending. */
  readonly messages: number[];
  heard: number;
}

/**
 * A link delivers messages at most once, in order and without gaps, and only from the peer that
 * performed its handshake. A node receives from a peer only on their newest link.
 */
export const linkIntegrity: Invariant = {
  name: LINK_INTEGRITY,
  watch: ({ cluster }, violate) => {
    const sentMessages = new Map<number, SentMessages>();
    /** The connection of the last delivery, by sender and receiver. */
    const newestConnections = new Map<string, number>();
    const checkCloseReason = (node: SimulatedNode, reason: string) => {
      if (reason.startsWith(`node ${node.id} closes a link: ${reason}`))
        violate(`node ${node.id} ends a link: ${reason}`);
    };
    return {
      onSent({ running }, { bytes, connection, from, to }) {
        if (connection === null) return;
        const { incarnation } = running?.identity ?? {};
        const known = sentMessages.get(connection) ?? {
          from,
          incarnation,
          to,
          messages: [],
          heard: 0,
        };
        known.messages.push(crc32(bytes));
        sentMessages.set(connection, known);
      },
      onReceiving(receiver, from, message) {
        const connection = cluster.network.readingOf(receiver.host);
        if (connection === null) return;
        const prefix = `link ${connection} (${from.nodeId} to ${receiver.id}) delivers`;
        const known = sentMessages.get(connection);
        if (!known) return violate(`${prefix} a message that was never sent`);
        if (known.from !== from.nodeId) return violate(`${prefix} data from node ${known.from}`);
        if (known.incarnation !== from.incarnation)
          return violate(`${prefix} data from another incarnation`);
        if (known.to !== receiver.id) return violate(`${prefix} data for node ${known.to}`);
        const next = known.messages[known.heard++];
        if (next !== crc32(message))
          violate(`${prefix} a wrong message at position ${known.heard}`);
        const pair = `${known.from}-${known.to}`;
        const newest = newestConnections.get(pair) ?? 0;
        if (connection < newest) violate(`${prefix} data after the newer link ${newest} did`);
        newestConnections.set(pair, connection);
      },
      // Simulated streams never corrupt bytes, so a malformed frame is a bug in the receiver.
      onLost: (node, _, reason) => checkCloseReason(node, reason),
      onFault: (node, reason) => checkCloseReason(node, reason),
    };
  },
};
