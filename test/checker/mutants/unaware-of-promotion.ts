import { mayVote } from "../../../src/machines/raft/context";
import { answerPreVote, grantsVote } from "../../../src/machines/raft/election";
import { PROGRESS } from "../check-names";
import { checkLiveness } from "../liveness/liveness";
import { addLearner } from "./growing";
import { type Mutant, ruleOn } from "./mutant";

export const unawareOfPromotion: Mutant = {
  id: "unaware-of-promotion",
  bug: "A voter that has not heard of its promotion refuses the vote that is needed.",
  source: "hashicorp/raft#398, etcd-io/raft testdata/campaign_learner_must_vote.txt",
  caughtBy: [PROGRESS],
  guards: {
    grantsVote: ({ context, event }) =>
      event.type === "RequestVote" &&
      mayVote(context) &&
      grantsVote(context, event.sender.from, event.message),
  },
  actions: {
    answerPreVote: ruleOn(["PreVote"], (context, event) => {
      const { currentTerm: term } = context;
      const to = event.sender.from;
      const denial = { type: "PreVoteReply", term, granted: false } as const;
      if (!mayVote(context)) return { effects: [{ type: "send", to, message: denial }] };
      return answerPreVote(context, event);
    }),
  },
  // A third is promoted and does not hear of it; then the leader is gone.
  script: {
    setup: { nodes: 2 },
    seedsMax: 1,
    play({ kit, run }) {
      const third = addLearner(kit);
      const leader = kit.leader();
      const [second] = kit.others(leader, third);
      if (second === undefined) throw new Error("expected two voters and a learner");
      kit.cut(leader, third);
      kit.promote(third, { on: leader }).wait();
      // The other node must see the promotion committed, or it would use the old voters.
      kit.set("key", "1").wait();
      kit.losePower(leader);
      checkLiveness(run, [second, third]);
    },
  },
};
