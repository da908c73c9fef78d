/**
 * Recognizes nodes whose cluster has continued without them, as after a failover to a copy. To each
 * other they look like a cluster that has lost its majority, but recovering or restoring them would
 * create a second cluster. They share what a refused handshake has shown any of them.
 */
import { type Exclusion, findNamesake, type PeerReply } from "../model/enrollment";
import type { Refusal } from "../model/messages";
import { type Address, type ClusterId, clusterId, membersOf } from "../model/types";
import { type History, relation } from "./cluster-relation";

/** Follows any advice to empty a data directory. */
export const EMPTY_NODES_WARNING =
  "empty nodes can form a second cluster unless their --peers or --join lists a running member";

/** Qualifies advice to recover or restore, because a recovered node may be unreachable. */
export const UNLESS_RECOVERED = "unless the cluster was already recovered or restored elsewhere";

/** Nodes of 0.14.0 reject a refusal with a further field, so the ID is read from its text. */
export function readExclusion(
  own: ClusterId,
  address: Address,
  refusal: Refusal,
): Exclusion | null {
  const ids = (refusal.detail.match(/\b[0-9a-f]{32}\b/g) ?? []).map(clusterId);
  const successor = ids.find((id) => relation(own, id) === "successor") ?? null;
  return successor !== null || refusal.code === "removed" ? { address, successor } : null;
}

/** Returns the best evidence that `history`, or any if it is null, has continued elsewhere. */
export function findExclusion(
  history: History | null,
  replies: readonly PeerReply[],
): Exclusion | null {
  const found = replies.flatMap((peer) => {
    const { reply } = peer;
    if (!("exclusion" in reply) || reply.exclusion === undefined) return [];
    if (history !== null && relation(history, reply.clusterId) !== "same") return [];
    if (history === null || typeof history === "string") return reply.exclusion;
    // A removal that the member has recorded too is an ordinary one.
    const isKnown = findNamesake(membersOf(history.committed), peer) === undefined;
    return isKnown && reply.exclusion.successor === null ? [] : reply.exclusion;
  });
  return found.find(({ successor }) => successor !== null) ?? found[0] ?? null;
}

/** A node cannot distinguish a failover from a mistaken recovery, so the operator must choose. */
export function describeExclusion({ address, successor }: Exclusion): string {
  const advice =
    "this side may have newer writes, so choose a side before you stop or empty any node. If the " +
    'recovery was a mistake, or if you are unsure, follow "Rival clusters" in ' +
    "docs/operations/recovery.md. If you choose the recovered side, as after a failover, keep " +
    "this node stopped and keep its data. Do not recover or restore it; " +
    `${EMPTY_NODES_WARNING}. See "Moving back" in docs/operations/sites.md`;
  // A refusal as `removed` need not name a successor.
  return successor === null
    ? `the cluster has continued with other members, according to the node at ${address}: start ` +
        `them and list them in --peers. If that node was recovered, ${advice}`
    : `a recovery has split cluster ${successor} at ${address} from this one: ${advice}`;
}
