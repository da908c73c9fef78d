/**
 * Tracks the peers whose whole log this process has seen to match its own. Reverted nodes can reuse
 * a term, so equal terms prove nothing about any other peer. See `compareCompacted`.
 */
import type { LogIndex, NodeId } from "../../model/types";
import { isRemoved, NO_UPDATE } from "./context";
import type { RaftContext, RaftUpdate } from "./types";

/** Records a match up to `index`, if it covers all entries that the peer had when it connected. */
export function notePeerMatched(context: RaftContext, peer: NodeId, index: LogIndex): RaftUpdate {
  if (context.firstMatchedAtBase.has(peer)) return NO_UPDATE;
  const connected = context.peers.get(peer);
  if (connected === undefined || index < connected.lastLogIndex) return NO_UPDATE;
  const others = [...context.firstMatchedAtBase].filter(([id]) => !isRemoved(context, id));
  return { context: { firstMatchedAtBase: new Map(others).set(peer, context.log.baseIndex) } };
}
