import { configurationAt } from "../../../src/machines/raft/context";
import type { RaftContext } from "../../../src/machines/raft/types";
import { membersOf, type NodeId } from "../../../src/model/types";
import { isRaftMessage } from "../../../src/simulation/node/observer";
import { inspect } from "../../support/inspect";
import { MEMBERS_ONLY } from "../check-names";
import { contextOf, type Invariant } from "./invariant";

const committedIn = (context: RaftContext) =>
  configurationAt(context, context.commitIndex).configuration;

const isGone = (context: RaftContext, id: NodeId): boolean =>
  committedIn(context).removed.some((member) => member.id === id);

/**
 * A node accepts handshakes only from its own cluster, and from members only with their bound
 * disk IDs. An unknown node may have joined in its absence (Thesis §4.1). Messages from a node that
 * it has seen removed have no effect.
 */
export const membersOnly: Invariant = {
  name: MEMBERS_ONLY,
  watch: ({ cluster }, violate) => {
    let before: RaftContext | undefined;
    return {
      onMet(node, { clusterId, diskId, nodeId }) {
        const context = contextOf(node);
        const member = membersOf(committedIn(context)).find(({ id }) => id === nodeId);
        const isOurs = clusterId === cluster.founding.clusterId && !isGone(context, nodeId);
        if (isOurs && nodeId !== node.id && (member?.diskId ?? diskId) === diskId) return;
        violate(`node ${node.id} accepts node ${nodeId} of cluster ${clusterId} on disk ${diskId}`);
      },
      onReceiving(node) {
        before = inspect(node)?.context;
      },
      onReceived(node, { nodeId }, message) {
        const after = inspect(node)?.context;
        if (!after || !before || after === before || !isRaftMessage(message)) return;
        if (isGone(before, nodeId)) violate(`node ${node.id} accepts removed node ${nodeId}`);
      },
    };
  },
};
