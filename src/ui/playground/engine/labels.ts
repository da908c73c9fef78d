/** Short names for log entries and messages. */
import { decodeEntryCommand } from "../../../codec/entries";
import { textOfKey } from "../../../model/key";
import type { PeerMessage, RaftMessage } from "../../../model/messages";
import type { LogEntry } from "../../../model/types";

export interface EntryLabel {
  readonly text: string;
  /** Whether the cluster wrote the entry for itself. */
  readonly isInternal: boolean;
}

const VALUE_LENGTH_MAX = 8;
const LEASE_OPERATIONS = ["grant", "renew", "revoke"];

export function labelEntry(entry: LogEntry): EntryLabel {
  if (entry.kind === "noop") return { text: "no-op", isInternal: true };
  if (entry.kind === "configuration") return { text: "config", isInternal: true };
  const command = decodeEntryCommand(entry);
  if (LEASE_OPERATIONS.includes(command.op)) return { text: command.op, isInternal: false };
  if (command.op !== "txn") return { text: "setup", isInternal: true };
  const [operation] = command.success;
  if (operation?.op !== "put" || operation.value?.kind !== "text") {
    return { text: "lock", isInternal: false };
  }
  return {
    text: labelWrite(textOfKey(operation.key) ?? "", operation.value.text),
    isInternal: false,
  };
}

export const labelWrite = (key: string, value: string): string =>
  `${key}=${value.length > VALUE_LENGTH_MAX ? "big" : value}`;

export interface MessageLabel {
  readonly kind: "vote" | "entries" | "heartbeat" | "refusal" | "client";
  readonly isReply: boolean;
  /** Empty for a heartbeat and its reply. */
  readonly text: string;
}

const request = (kind: MessageLabel["kind"], text = "") => ({ kind, text, isReply: false });
const reply = (kind: MessageLabel["kind"], text = "") => ({ kind, text, isReply: true });

/**
 * Returns null for a message that is neither part of Raft nor sent for a client. `knownIndex` is
 * the receiver's `matchIndex` for the sender. A reply that does not raise it is for a heartbeat.
 */
export function labelMessage(peer: PeerMessage, knownIndex: number): MessageLabel | null {
  if (peer.kind === "raft") return labelRaftMessage(peer.message, knownIndex);
  const { type } = peer.kind === "request" ? peer.request : peer.response;
  if (type === "propose") return request("client", "write");
  if (type === "proposed") return reply("client", "done");
  if (type !== "readIndex") return null;
  return peer.kind === "request" ? request("client", "read") : reply("client", "go ahead");
}

function labelRaftMessage(message: RaftMessage, knownIndex: number): MessageLabel {
  switch (message.type) {
    case "PreVote":
      return request("vote", "pre-vote?");
    case "RequestVote":
      return request("vote", "vote?");
    case "TimeoutNow":
      return request("vote", "take over");
    case "PreVoteReply":
    case "RequestVoteReply":
      return message.granted ? reply("vote", "yes") : reply("refusal", "no");
    case "InstallSnapshot":
      return request("entries", "snapshot");
    case "InstallSnapshotReply":
      return reply("entries", "ok");
    case "AppendEntries": {
      const { entries, prevLogIndex } = message;
      if (entries.length === 0) return request("heartbeat");
      const last = entries.length === 1 ? "" : `–${prevLogIndex + entries.length}`;
      return request("entries", `entry ${prevLogIndex + 1}${last}`);
    }
    case "AppendEntriesReply": {
      if (!message.accepted) return reply("refusal", "no");
      return message.matchIndex > knownIndex ? reply("entries", "ok") : reply("heartbeat");
    }
  }
}
