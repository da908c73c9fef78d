import { majority, votersOf } from "../../../src/machines/raft/context";
import { inspect } from "../../support/inspect";
import { LOG_MATCHING } from "../check-names";
import type { Mutant } from "./mutant";

export const blankCandidate: Mutant = {
  id: "blank-candidate",
  bug: "A blank founder campaigns although it has seen nodes with logs, and a wiped one votes.",
  source: "databendlabs/openraft#2002, ours",
  caughtBy: [LOG_MATCHING],
  guards: {
    hasVoteQuorum: ({ context }) => {
      const granted = context.election?.granted;
      const voters = votersOf(context);
      const votes = voters.filter(({ id }) => granted?.has(id)).length;
      return granted?.has(context.id) === true && votes >= majority(voters.length);
    },
  },
  // One node never joined and one is wiped. The third has seen both, but is silent.
  script: {
    seedsMax: 5,
    play({ kit, run }) {
      kit.isolate(3);
      const late = kit.node(3);
      const leader = kit.leader();
      const [victim] = kit.others(leader, late);
      if (victim === undefined) throw new Error("three nodes");
      kit.set("key", "kept").wait();
      kit.run(1000);
      run.allowForgetting(victim, "anything");
      kit.wipe(victim);
      kit.heal();
      kit.until(() => inspect(late)?.context.peers.has(leader.id) === true);
      kit.pause(leader);
      kit.boot(victim);
      kit.run(3000);
      kit.resume(leader);
      kit.until(() => kit.textAt(late, "key") === "kept");
    },
  },
};
