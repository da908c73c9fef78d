import { decodeStoredEntryCommand } from "../../../src/codec/entries";
import type { InstallSnapshot, PeerMessage, RaftMessage } from "../../../src/model/messages";
import { encodePreamble } from "../../../src/store/directory/data-files";
import { formatForLevel } from "../../../src/store/snapshots/snapshot-format";
import type { Invariant } from "./invariant";

/** The message types that 30e57bf supports. */
const REQUESTS: readonly string[] = ["propose", "readIndex", "report", "changeMembers", "transfer"];
const RESULTS: readonly string[] = ["set", "deleted", "preconditionFailed", "idempotencyMismatch"];
const COMMANDS: readonly string[] = ["set", "delete"];
const LATER_ERRORS: readonly string[] = ["not_enabled"];

const SNAPSHOT_PREAMBLE = encodePreamble(formatForLevel(0));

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
  if (message.type === "InstallSnapshot") return isLater(message) ? "a later snapshot" : null;
  if (message.type !== "AppendEntries") return null;
  if (message.timeMs !== undefined) return "the time";
  const commands = message.entries
    .filter(({ kind }) => kind === "command")
    .map(decodeStoredEntryCommand);
  return commands.find(({ op }) => !COMMANDS.includes(op))?.op ?? null;
}

const isLater = ({ bytes, offset }: InstallSnapshot): boolean =>
  offset === 0 &&
  SNAPSHOT_PREAMBLE.some((byte, position) => position < bytes.length && bytes[position] !== byte);

/** U1: an earlier version is sent nothing that it does not understand. */
export const earlierVersion: Invariant = {
  name: "U1 backward compatibility",
  watch: ({ earlier }, violate) => ({
    onSent(sender, sent) {
      if (!earlier.runsOn({ id: sent.to })) return;
      const foreign = foreignPartOf(sent.decoded);
      if (foreign === null) return;
      violate(`node ${sender.id} sends ${foreign} to node ${sent.to}, which is not upgraded yet`);
    },
  }),
};
