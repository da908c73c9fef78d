/**
 * Builds a Raft machine that lacks some safety rules. Like the mutants of the tests, a switch
 * overrides named guards and actions of the production machine. No node can import this file: see
 * `playgroundIsIsolated` in `test/architecture/playground.ts`.
 */
import { inOrder, NO_UPDATE, quorumValue, votersOf } from "../../../machines/raft/context";
import { answerPreVote, grantsVote, grantVote } from "../../../machines/raft/election";
import { acknowledge, receiveEntries } from "../../../machines/raft/follower";
import { receiveReply } from "../../../machines/raft/leader";
import { emptyLogShape } from "../../../machines/raft/log-shape";
import { raftMachine } from "../../../machines/raft/raft.machine";
import { actionOn } from "../../../machines/raft/setup";
import type { RaftContext, RaftEvent, RaftUpdate } from "../../../machines/raft/types";
import { logIndex } from "../../../model/types";
import type { Switch } from "./plan";

export function machineWithout(off: readonly Switch[]): typeof raftMachine {
  if (off.length === 0) return raftMachine;
  /** A voter that overlooks its own vote or its own log cannot apply the rule that needs it. */
  const overlooking = (context: RaftContext): RaftContext => ({
    ...context,
    ...(off.includes("vote-once") && { votedFor: null }),
    ...(off.includes("compare-logs") && { log: emptyLogShape }),
  });
  return raftMachine.provide({
    guards: {
      grantsVote: ({ context, event }: { context: RaftContext; event: RaftEvent }) =>
        event.type === "RequestVote" &&
        grantsVote(overlooking(context), event.sender.from, event.message),
    },
    actions: {
      answerPreVote: actionOn(["PreVote"], (context, event) =>
        answerPreVote(overlooking(context), event),
      ),
      ...(off.includes("vote-once") && { grantVote: grantAnotherVote }),
      ...(off.includes("sync-first") && { receiveEntries: acknowledgeUnsynced }),
      ...(off.includes("own-term") && { receiveReply: commitByCounting }),
    },
  });
}

/** The store asserts that a vote never changes within its term, so only the first is persisted. */
const grantAnotherVote = actionOn(["RequestVote"], (context, event) => {
  const { effects = [], ...update } = grantVote(context, event);
  const isFirst = context.votedFor === null;
  return { ...update, effects: effects.filter(({ type }) => isFirst || type === "send") };
});

const acknowledgeUnsynced = actionOn(["AppendEntries"], (context, event) =>
  inOrder(context, event, receiveEntries, (after) =>
    after.durableIndex < after.verifiedIndex && event.message.entries.length > 0
      ? acknowledge({ ...after, durableIndex: after.log.lastIndex })
      : NO_UPDATE,
  ),
);

const commitByCounting = actionOn(["AppendEntriesReply"], (context, event) =>
  inOrder(context, event, receiveReply, commitAnyTerm),
);

function commitAnyTerm(context: RaftContext): RaftUpdate {
  const commitIndex = logIndex(majorityIndex(context));
  if (context.leadership === null || commitIndex <= context.commitIndex) return NO_UPDATE;
  return { context: { commitIndex }, effects: [{ type: "applyCommitted", commitIndex }] };
}

/** The last index that a leader knows to be on the disks of a majority. */
export const majorityIndex = (context: RaftContext): number =>
  quorumValue(votersOf(context).map(({ id }) => storedIndex(context, id)));

/** The last index that a leader knows to be on the disk of one node. */
export const storedIndex = (context: RaftContext, id: RaftContext["id"]): number =>
  id === context.id ? context.durableIndex : (context.leadership?.matchIndex.get(id) ?? 0);
