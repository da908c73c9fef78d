import { NO_UPDATE } from "../../../src/machines/raft/context";
import { answerPreVote } from "../../../src/machines/raft/election";
import { PROGRESS } from "../check-names";
import { longLogBehindInTerm } from "./long-log-behind-in-term";
import { type Mutant, ruleOn } from "./mutant";

export const stalePreVotesIgnored: Mutant = {
  id: "stale-pre-votes-ignored",
  bug: "A pre-vote for an old term gets no reply, so its sender never gets the new term.",
  source: "etcd-io/etcd#8243, canonical/raft#279",
  caughtBy: [PROGRESS],
  actions: {
    answerPreVote: ruleOn(["PreVote"], (context, event) =>
      event.message.term <= context.currentTerm ? NO_UPDATE : answerPreVote(context, event),
    ),
  },
  script: longLogBehindInTerm,
};
