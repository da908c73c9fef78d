import { trustedDisk } from "../../../src/machines/raft/context";
import type { RaftContext } from "../../../src/machines/raft/types";
import type { Hello } from "../../../src/model/messages";
import type { NodeId } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { isRaftMessage } from "../../../src/simulation/node/observer";
import { inspect } from "../../support/inspect";
import { OLD_INCARNATIONS_IGNORED } from "../check-names";
import type { Invariant } from "./invariant";

/** The newest incarnation and disk ID that a process has seen of a peer. */
type KnownPeer = Pick<Hello, "nodeId" | "diskId" | "incarnation">;

/**
 * A node ignores messages from a peer's earlier incarnation or from a wrong disk. It knows the
 * current incarnation while its own link to the peer is open.
 */
export const oldIncarnations: Invariant = {
  name: OLD_INCARNATIONS_IGNORED,
  watch: (_, violate) => {
    const knownPeers = new Map<SimulatedNode, Map<NodeId, KnownPeer>>();
    const isOver = (node: SimulatedNode, { diskId, incarnation, nodeId }: KnownPeer): boolean => {
      const present = knownPeers.get(node)?.get(nodeId);
      return present?.diskId === diskId && incarnation < present.incarnation;
    };
    let before: RaftContext | undefined;
    return {
      onBooted: (node) => knownPeers.set(node, new Map()),
      onMet(node, hello) {
        if (!isOver(node, hello)) knownPeers.get(node)?.set(hello.nodeId, hello);
      },
      onLost: (node, peer) => knownPeers.get(node)?.delete(peer),
      onReceiving(node) {
        before = inspect(node)?.context;
      },
      onReceived(node, from, message) {
        const after = inspect(node)?.context;
        if (!after || !before || after === before || !isRaftMessage(message)) return;
        const trusted = trustedDisk(before, from.nodeId);
        const isForeign = trusted !== null && trusted !== from.diskId;
        if (!isForeign && !isOver(node, from)) return;
        violate(`node ${node.id} accepts old incarnation ${from.incarnation} of ${from.nodeId}`);
      },
    };
  },
};
