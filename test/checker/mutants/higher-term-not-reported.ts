import { answerPreVote } from "../../../src/machines/raft/election";
import { term } from "../../../src/model/types";
import { PROGRESS } from "../check-names";
import { longLogBehindInTerm } from "./long-log-behind-in-term";
import { type Mutant, ruleOn } from "./mutant";

export const termKeptToItself: Mutant = {
  id: "higher-term-not-reported",
  bug: "A pre-vote rejection echoes the sender's term, so a higher term never spreads.",
  source: "databendlabs/openraft#1796, etcd-io/etcd#8501",
  caughtBy: [PROGRESS],
  actions: {
    answerPreVote: ruleOn(["PreVote"], (context, event) => {
      const { effects = [] } = answerPreVote(context, event);
      const senderTerm = term(Math.min(context.currentTerm, event.message.term - 1));
      return {
        effects: effects.map((effect) =>
          effect.type === "send" &&
          effect.message.type === "PreVoteReply" &&
          !effect.message.granted
            ? { ...effect, message: { ...effect.message, term: senderTerm } }
            : effect,
        ),
      };
    }),
  },
  script: longLogBehindInTerm,
};
