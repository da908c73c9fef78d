import { overriding } from "../../../src/simulation/runtime/overriding";
import type { Mutant } from "./mutant";

export const voteBeforeFsync: Mutant = {
  id: "M01",
  bug: "A vote is sent before the term and vote are durable.",
  source: "valkey-io/valkey#3887, robustmq/robustmq#2039",
  caughtBy: ["I2"],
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
