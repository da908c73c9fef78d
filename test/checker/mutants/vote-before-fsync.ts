import { overriding } from "../../../src/simulation/runtime/overriding";
import { VOTE_ONCE } from "../check-names";
import type { Mutant } from "./mutant";

export const voteBeforeFsync: Mutant = {
  id: "vote-before-fsync",
  bug: "A vote is sent before the term and vote are durable.",
  source: "valkey-io/valkey#3887, robustmq/robustmq#2039",
  caughtBy: [VOTE_ONCE],
  ports: (countCall) => ({
    wrapLog: (log) =>
      overriding(log, {
        persistHardState(hardState, done) {
          countCall();
          log.persistHardState(hardState, () => {});
          done();
        },
      }),
  }),
};
