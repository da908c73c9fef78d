import { isAtLeastAsUpToDate } from "../../../src/machines/raft/log-shape";
import type { RaftContext } from "../../../src/machines/raft/types";
import type { LogIndex, Term } from "../../../src/model/types";
import { QUARANTINE } from "../check-names";
import { type Mutant, ruleOn } from "./mutant";
import { tailLost } from "./tail-lost";

const elects = (
  { log }: RaftContext,
  candidate: { readonly lastLogIndex: LogIndex; readonly lastLogTerm: Term },
): boolean =>
  isAtLeastAsUpToDate(candidate, { lastLogIndex: log.lastIndex, lastLogTerm: log.lastTerm });

export const forgottenStillVotes: Mutant = {
  id: "votes-after-data-loss",
  bug: "A node that lost acknowledged entries votes before it has them again.",
  source: "nats-io/nats-server#6944",
  caughtBy: [QUARANTINE],
  guards: {
    grantsVote: ({ context, event }) =>
      event.type === "RequestVote" &&
      (context.votedFor === null || context.votedFor === event.sender.from) &&
      elects(context, event.message),
  },
  actions: {
    answerPreVote: ruleOn(["PreVote"], (context, { sender, message }) => {
      const granted = message.term > context.currentTerm && elects(context, message);
      const term = granted ? message.term : context.currentTerm;
      const reply = { type: "PreVoteReply", term, granted } as const;
      return { effects: [{ type: "send", to: sender.from, message: reply }] };
    }),
  },
  script: tailLost,
};
