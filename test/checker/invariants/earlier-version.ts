import { decodeCommand } from "../../../src/codec/commands";
import { decodeEntryCommand, decodeStoredEntryCommand } from "../../../src/codec/entries";
import type { Command } from "../../../src/model/command";
import { RAISED_LEVELS } from "../../../src/model/levels";
import type { InstallSnapshot, PeerMessage, RaftMessage } from "../../../src/model/messages";
import { summarize } from "../../../src/model/txn-summary";
import type { LogEntry, NodeId } from "../../../src/model/types";
import { encodePreamble } from "../../../src/store/directory/data-files";
import { formatForLevel } from "../../../src/store/snapshots/snapshot-format";
import { BACKWARD_COMPATIBILITY } from "../check-names";
import { THIRD_RELEASE_LEVEL } from "../environment/earlier-version";
import { contextOf, type Invariant } from "./invariant";

/** The message types that 30e57bf supports. */
const REQUESTS: readonly string[] = ["propose", "readIndex", "report", "changeMembers", "transfer"];
const RESULTS: readonly string[] = ["set", "deleted", "preconditionFailed", "idempotencyMismatch"];
const COMMANDS: readonly string[] = ["set", "delete"];
const LATER_ERRORS: readonly string[] = ["not_enabled"];

/** The commands that 1af1e7d supports. */
const LEVEL_5_COMMANDS: readonly string[] = [
  ...["txn", "compact", "grant", "renew", "revoke", "expireKeys", "openSession", "evictResults"],
  ...["access", "alarm", "raiseLevel", "finishRestore"],
];

/** Returns the part of a message that would make that version disconnect or stop. */
function foreignPartOf(sent: PeerMessage): string | null {
  if (sent.kind === "raft") return foreignPartOfRaft(sent.message);
  if (sent.kind === "request") {
    return REQUESTS.includes(sent.request.type) ? null : sent.request.type;
  }
  const { response: answer } = sent;
  if (answer.type === "proposed") {
    return RESULTS.includes(answer.result.kind) ? null : answer.result.kind;
  }
  return answer.type === "failed" && LATER_ERRORS.includes(answer.code) ? answer.code : null;
}

function foreignPartOfRaft(message: RaftMessage): string | null {
  if (message.type === "InstallSnapshot") return isLater(message, 0) ? "a later snapshot" : null;
  if (message.type !== "AppendEntries") return null;
  if (message.timeMs !== undefined) return "the time";
  const commands = message.entries
    .filter(({ kind }) => kind === "command")
    .map(decodeStoredEntryCommand);
  return commands.find(({ op }) => !COMMANDS.includes(op))?.op ?? null;
}

/** Whether the chunk starts a snapshot in a format that only a higher level has. */
function isLater({ bytes, offset }: InstallSnapshot, level: number): boolean {
  const differs = (known: number) =>
    encodePreamble(formatForLevel(known)).some(
      (byte, position) => position < bytes.length && bytes[position] !== byte,
    );
  return offset === 0 && [0, ...RAISED_LEVELS].filter((known) => known <= level).every(differs);
}

/** Like `foreignPartOf`, for 1af1e7d. */
function level6PartOf(sent: PeerMessage): string | null {
  if (sent.kind === "request" && ["stopNotice", "mayRenew"].includes(sent.request.type)) {
    return sent.request.type;
  }
  if (sent.kind === "request" && sent.request.type === "propose") {
    return level6PartOfCommand(decodeCommand(sent.request.command));
  }
  if (sent.kind !== "raft") return null;
  const { message } = sent;
  if (message.type === "InstallSnapshot") {
    return isLater(message, THIRD_RELEASE_LEVEL) ? "a later snapshot" : null;
  }
  if (message.type !== "AppendEntries") return null;
  if (message.stalledMs !== undefined) return "a stall";
  const commands = message.entries.filter(({ kind }) => kind === "command").map(decodeEntryCommand);
  return commands.map(level6PartOfCommand).find((part) => part !== null) ?? null;
}

function level6PartOfCommand(command: Command): string | null {
  if (!LEVEL_5_COMMANDS.includes(command.op)) return command.op;
  if (command.op === "raiseLevel") return command.level > THIRD_RELEASE_LEVEL ? command.op : null;
  if (command.op !== "txn") return null;
  const isNew = command.after !== undefined || summarize(command).level > THIRD_RELEASE_LEVEL;
  return isNew ? "a later transaction" : null;
}

/** No level covers this field, so both versions reject it. */
const reportsReplay = (sent: PeerMessage): boolean =>
  sent.kind === "raft"
    ? "isReplaying" in sent.message
    : sent.kind === "answer" &&
      sent.response.type === "report" &&
      sent.response.report.isReplaying !== undefined;

function raisesAbove(entry: LogEntry, level: number): boolean {
  const command = entry.kind === "command" ? decodeEntryCommand(entry) : null;
  return command?.op === "raiseLevel" && command.level > level;
}

/**
 * An earlier version is sent nothing that it does not understand. The exception is a member
 * that was not connected to the leader when a cluster without any write raised its level. Such a
 * cluster counts as new, and the member must be upgraded.
 */
export const earlierVersion: Invariant = {
  name: BACKWARD_COMPATIBILITY,
  watch: ({ cluster, earlier }, violate) => {
    const { leftBehind } = earlier;
    const isLinked = (one: NodeId, other: NodeId) =>
      cluster.network.linkOf(one, other) !== null && cluster.network.linkOf(other, one) !== null;
    return {
      onAppended(node, entries) {
        const projection = node.running?.projection;
        if (projection?.level !== 0 || projection.revision !== 0) return;
        if (contextOf(node).leadership === null) return;
        if (!entries.some((entry) => raisesAbove(entry, earlier.level))) return;
        for (const { id } of cluster.nodes) {
          if (id !== node.id && !isLinked(id, node.id)) leftBehind.add(id);
        }
      },
      onSent(sender, { decoded, to }) {
        if (!earlier.runsOn({ id: to }) || leftBehind.has(to)) return;
        const partOf = earlier.level === 0 ? foreignPartOf : level6PartOf;
        const foreign = reportsReplay(decoded) ? "a replay" : partOf(decoded);
        if (foreign === null) return;
        violate(`node ${sender.id} sends ${foreign} to node ${to}, which is not upgraded yet`);
      },
    };
  },
};
