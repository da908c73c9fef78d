import { hasCommittedInTerm } from "../../../src/machines/raft/context";
import { requestRead } from "../../../src/machines/raft/leader";
import { LOG_ORDER } from "../check-names";
import { type Mutant, ruleOn } from "./mutant";

export const verifiedBeforeRead: Mutant = {
  id: "verified-before-read",
  bug: "A read relies on a leadership check from before it arrived.",
  source: "hashicorp/raft#603, rqlite/rqlite#1950",
  caughtBy: [LOG_ORDER],
  actions: {
    requestRead: ruleOn(["client.readRequested"], (context, event) => {
      const { commitIndex: readIndex } = context;
      const isVerified = (context.leadership?.quorumRound ?? 0) > 0 && hasCommittedInTerm(context);
      if (!isVerified) return requestRead(context, event);
      return { effects: [{ type: "confirmRead", read: event.read, readIndex }] };
    }),
  },
  // The leader is deposed while paused, and receives a read as it resumes.
  script: {
    seedsMax: 20,
    play({ kit, read }) {
      const old = kit.leader();
      kit.run(1000);
      kit.pause(old);
      kit.set("key", "kept", { on: kit.leader({ except: [old] }) }).wait();
      read(old);
      kit.resume(old);
      kit.run(1000);
    },
  },
};
