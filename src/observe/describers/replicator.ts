/** Describes the transitions of a follower's replication progress on the leader. */

import { formatCount } from "../../actors/runtime/status-messages";
import { entriesInFlight, type Progress, type Transfer } from "../../machines/raft/progress";
import type { RaftEvent } from "../../machines/raft/types";
import type { NodeId } from "../../model/types";
import {
  type JsonFields,
  type MachineDescriber,
  outermost,
  type StateChange,
} from "../machine-tracker";

type ReplicatorChange = StateChange<Progress, RaftEvent>;

export const replicatorDescriber: MachineDescriber<Progress, RaftEvent> = {
  event,
  reason,
  index: ({ matchIndex }) => matchIndex,
  facts,
};

/** Maps a Raft event to the corresponding event of the replicator statechart. */
function event({ after, cause }: ReplicatorChange): string {
  if (cause === "timer") return "heartbeat.due";
  if (cause === "start") return "log.grew";
  switch (cause.type) {
    case "received":
      return cause.from === after.peer ? replyEvent(cause.message) : "log.grew";
    case "peer.lost":
      return "link.lost";
    case "client.readRequested":
      return "round.opened";
    case "snapshot.published":
    case "log.damaged":
      return "log.compacted";
    case "snapshot.replaced":
      return cause.type;
    default:
      return "log.grew";
  }
}

type Message = Extract<RaftEvent, { type: "received" }>["message"];

function replyEvent(message: Message): string {
  if (message.type === "InstallSnapshotReply") return "chunk.acknowledged";
  if (message.type !== "AppendEntriesReply") return "log.grew";
  return message.accepted ? "reply.accepted" : "reply.rejected";
}

function reason(change: ReplicatorChange): string {
  const { after, from, to } = change;
  const peer = `node ${after.peer}`;
  switch (outermost(to)) {
    case "replicate":
      return from?.startsWith("snapshot")
        ? `${peer} has the snapshot: its log continues after index ${after.matchIndex}`
        : `the log of ${peer} matches this one up to index ${after.matchIndex}`;
    case "snapshot":
      return whySnapshot(change, peer);
    default:
      return whyProbe(change, peer);
  }
}

function whyProbe({ after, before, from }: ReplicatorChange, peer: string): string {
  if (from === null) return `searching for the last entry at which the log of ${peer} matches`;
  if (from === "snapshot.silent") return `${peer} stopped responding during the snapshot transfer`;
  if (from === "probe.idle") return `probing ${peer} at index ${after.nextIndex - 1}`;
  return after.nextIndex < (before?.nextIndex ?? 0) && from !== "probe.waiting"
    ? `the log of ${peer} does not match before index ${before?.nextIndex}`
    : `the connection to ${peer} was lost`;
}

function whySnapshot({ after, to }: ReplicatorChange, peer: string): string {
  switch (to) {
    case "snapshot.streaming":
      return `${peer} is receiving the snapshot`;
    case "snapshot.silent":
      return `${peer} does not acknowledge snapshot chunks`;
    case "snapshot.setBack":
      return `${peer} lost the part of the snapshot that it had received`;
    default:
      return (
        `${peer} needs entries up to index ${after.nextIndex - 1}, which are deleted: sending ` +
        `the snapshot up to index ${after.transfer?.snapshot.lastIndex}`
      );
  }
}

/** Explains why replication to a peer has stopped. */
export const whyReplicatorEnded = (peer: NodeId, leads: boolean): string =>
  leads ? `node ${peer} is no longer a member` : "this node is no longer the leader";

function facts(progress: Progress): JsonFields {
  const { matchIndex, nextIndex, peer, transfer } = progress;
  return {
    peer,
    match_index: matchIndex,
    next_index: nextIndex,
    in_flight: entriesInFlight(progress),
    snapshot: transfer && transferFacts(transfer),
  };
}

/** The progress of a snapshot transfer. */
export const transferFacts = ({
  acknowledgedBytes,
  sentBytes,
  snapshot,
}: Transfer): JsonFields => ({
  snapshot_index: snapshot.lastIndex,
  acknowledged_bytes: acknowledgedBytes,
  sent_bytes: sentBytes,
  total_bytes: snapshot.byteLength,
});

/** Formats a transfer, as in "40 % of the snapshot up to index 1200 (3072 KiB)". */
export function formatTransferProgress({ acknowledgedBytes, snapshot }: Transfer): string {
  const percent = Math.floor((100 * acknowledgedBytes) / snapshot.byteLength);
  const size = formatCount(Math.max(1, Math.round(snapshot.byteLength / 1024)), "KiB", "KiB");
  return `${percent} % of the snapshot up to index ${snapshot.lastIndex} (${size})`;
}
