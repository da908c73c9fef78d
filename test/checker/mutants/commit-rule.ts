import { inOrder } from "../../../src/machines/raft/context";
import { countOwnDisk, receiveReply } from "../../../src/machines/raft/leader";
import type { RaftContext, RaftUpdate } from "../../../src/machines/raft/types";
import { type Mutant, ruleOn } from "./mutant";

/** Adds a second commit rule wherever the leader advances its commit index. */
export const committingBy = (
  advance: (context: RaftContext) => RaftUpdate,
): NonNullable<Mutant["actions"]> => ({
  receiveReply: ruleOn(["AppendEntriesReply"], (context, event) =>
    inOrder(context, event, receiveReply, advance),
  ),
  countOwnDisk: ruleOn(["log.durable"], (context, event) =>
    inOrder(context, event, countOwnDisk, advance),
  ),
});
