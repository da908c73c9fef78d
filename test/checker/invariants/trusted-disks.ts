import type { RaftContext } from "../../../src/machines/raft/types";
import type { RaftMessage } from "../../../src/model/messages";
import {
  type Configuration,
  type DiskId,
  type LogIndex,
  membersOf,
  type NodeId,
} from "../../../src/model/types";
import { isRaftMessage } from "../../../src/simulation/node/observer";
import { TRUSTED_DISKS } from "../check-names";
import type { Invariant } from "./invariant";
import { wayOf } from "./numeric-keys";

/** The highest index that each disk has acknowledged, or 0 if it has only voted. */
type SentGrant = Map<DiskId, number>;

const diskOf = (configuration: Configuration, id: NodeId): DiskId | null =>
  membersOf(configuration).find((member) => member.id === id)?.diskId ?? null;

/** Whether the log of a node lets it count this disk as that voter. */
function isTrusted(context: RaftContext, commitIndex: LogIndex, id: NodeId, disk: DiskId) {
  const latest = context.configurations.at(-1)?.configuration;
  const committed = context.configurations.findLast(({ index }) => index <= commitIndex);
  if (latest === undefined || committed === undefined) return false;
  const bound = diskOf(latest, id);
  const isPlain = committed.configuration.voters.every(({ diskId }) => diskId === null);
  const isLearner = latest.learners.some((learner) => learner.id === id);
  return bound === disk || (bound === null && isPlain && !isLearner);
}

interface Grant {
  readonly what: "match" | "RequestVoteReply" | "PreVoteReply";
  readonly upTo: number;
}

/** Returns the vote or acknowledgment in a message, or null. */
function grantIn(message: RaftMessage): Grant | null {
  if (message.type === "AppendEntriesReply") {
    const isCounted = message.accepted && message.counts;
    return isCounted ? { what: "match", upTo: message.matchIndex } : null;
  }
  const isVote = message.type === "RequestVoteReply" || message.type === "PreVoteReply";
  return isVote && message.granted ? { what: message.type, upTo: 0 } : null;
}

/**
 * Votes and acknowledgments count only if they are from the current term, are marked as
 * counting, and come from the voter's bound disk.
 */
export const trustedDisks: Invariant = {
  name: TRUSTED_DISKS,
  watch: (_, violate) => {
    const given: Readonly<Record<Grant["what"], Map<number, SentGrant>>> = {
      match: new Map(),
      RequestVoteReply: new Map(),
      PreVoteReply: new Map(),
    };
    return {
      onSent(sender, { bytes, decoded, to }) {
        const disk = sender.running?.identity.diskId;
        if (disk === undefined || !isRaftMessage(bytes) || decoded.kind !== "raft") return;
        const grant = grantIn(decoded.message);
        if (grant === null) return;
        const route = wayOf(decoded.message.term, sender.id, to);
        const known = given[grant.what].get(route) ?? new Map<DiskId, number>();
        given[grant.what].set(route, known.set(disk, Math.max(known.get(disk) ?? 0, grant.upTo)));
      },
      onChanged(node, after, before) {
        const { currentTerm, election, leadership } = after;
        // Use the commit index from before this event.
        const { commitIndex } = before ?? after;
        const check = (what: Grant["what"], term: number, from: NodeId, upTo: number) => {
          const grants = [...(given[what].get(wayOf(term, from, node.id)) ?? [])];
          const isValid = grants.some(
            ([disk, most]) => most >= upTo && isTrusted(after, commitIndex, from, disk),
          );
          if (!isValid) violate(`node ${node.id} counts ${from} (${what} ${upTo}) in term ${term}`);
        };
        for (const id of election?.granted ?? []) {
          if (id === node.id || before?.election?.granted.has(id)) continue;
          const isForVote =
            after.votedFor === node.id &&
            given.RequestVoteReply.has(wayOf(currentTerm, id, node.id));
          if (isForVote) check("RequestVoteReply", currentTerm, id, 0);
          else check("PreVoteReply", currentTerm + 1, id, 0);
        }
        const earlier = before?.currentTerm === currentTerm ? before.leadership : null;
        if (leadership?.matchIndex === earlier?.matchIndex) return;
        for (const [id, match] of leadership?.matchIndex ?? []) {
          if (match > (earlier?.matchIndex.get(id) ?? 0)) check("match", currentTerm, id, match);
        }
      },
    };
  },
};
