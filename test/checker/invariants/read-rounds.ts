import { raftKinds } from "../../../src/codec/messages";
import { majority, votersOf } from "../../../src/machines/raft/context";
import type { Leadership } from "../../../src/machines/raft/types";
import type { NodeId, Term } from "../../../src/model/types";
import { READ_ROUNDS } from "../check-names";
import type { Invariant } from "./invariant";
import { wayOf } from "./numeric-keys";

/** Messages that carry a round. */
const carriers: ReadonlySet<number> = new Set([
  raftKinds.AppendEntries,
  raftKinds.AppendEntriesReply,
  raftKinds.InstallSnapshot,
  raftKinds.InstallSnapshotReply,
]);

/**
 * A read is confirmed only when a majority has received and acknowledged a new heartbeat round
 * of the current term (Thesis §6.4).
 */
export const readRounds: Invariant = {
  name: READ_ROUNDS,
  watch: (_, violate) => {
    /** The last round sent, and the last one answered, by term and direction. */
    const sentRounds = new Map<number, number>();
    const repliedRounds = new Map<number, number>();
    const check = (leader: NodeId, term: Term, { acknowledgedRound }: Leadership) => {
      for (const [peer, round] of acknowledgedRound) {
        const sent = sentRounds.get(wayOf(term, leader, peer)) ?? 0;
        if (round > sent) {
          violate(
            `leader ${leader} has a reply from ${peer} to round ${round} but sent only ${sent}`,
          );
        }
      }
    };
    return {
      onSent({ id }, sent) {
        if (!carriers.has(sent.kind) || sent.decoded.kind !== "raft") return;
        const { message } = sent.decoded;
        if (!("round" in message)) return;
        const isReply =
          message.type === "AppendEntriesReply" || message.type === "InstallSnapshotReply";
        const rounds = isReply ? repliedRounds : sentRounds;
        const route = wayOf(message.term, id, sent.to);
        rounds.set(route, Math.max(rounds.get(route) ?? 0, message.round));
      },
      onChanged({ id }, after, before) {
        const { currentTerm, leadership } = after;
        const earlier = before?.leadership;
        if (leadership === null) return;
        if (leadership.acknowledgedRound !== earlier?.acknowledgedRound) {
          check(id, currentTerm, leadership);
        }
        const { quorumRound } = leadership;
        if (quorumRound === (earlier?.quorumRound ?? 0)) return;
        const voters = votersOf(after);
        const confirming = voters.filter(
          (voter) =>
            voter.id === id ||
            (repliedRounds.get(wayOf(currentTerm, voter.id, id)) ?? 0) >= quorumRound,
        );
        if (confirming.length < majority(voters.length)) {
          violate(`leader ${id} confirms round ${quorumRound} without a quorum`);
        }
      },
    };
  },
};
