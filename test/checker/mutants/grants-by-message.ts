import { NO_UPDATE, votersOf } from "../../../src/machines/raft/context";
import { recordGrant } from "../../../src/machines/raft/election";
import { inspect } from "../../support/inspect";
import { ELECTED_BY_MAJORITY } from "../check-names";
import { type Mutant, ruleOn } from "./mutant";

export const grantsByMessage: Mutant = {
  id: "grants-by-message",
  bug: "Granted votes are counted by message: one that arrives twice counts twice.",
  source: "xnnyygn/xraft#27, ktoso/akka-raft#45, andreev-io/little-raft#44",
  caughtBy: [ELECTED_BY_MAJORITY],
  actions: {
    recordVote: ruleOn(["RequestVoteReply"], (context, { message }) => {
      const granted = context.election?.granted;
      const next = votersOf(context).find(({ id }) => id !== context.id && !granted?.has(id));
      return message.granted && next ? recordGrant(context, next.id) : NO_UPDATE;
    }),
  },
  // Three of five are needed: the candidate's own vote and one that comes again and again.
  script: {
    setup: { nodes: 5 },
    seedsMax: 20,
    play({ kit, run }) {
      const { faults } = run.cluster.network;
      run.cluster.network.faults = { ...faults, repeatProbability: 1, repeatDelayMsMax: 5 };
      const candidate = () => kit.nodes.find(({ running }) => inspect(running)?.context.votedFor);
      kit.until(() => candidate() !== undefined);
      const [friend] = kit.others(candidate() ?? 1);
      kit.partition([candidate() ?? 1, friend ?? 2]);
      kit.run(1000);
    },
  },
};
