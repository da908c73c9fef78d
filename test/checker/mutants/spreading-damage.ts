/** Bugs by which the damage of one node harms the others. */
import { AssertionError } from "../../../src/base/assert";
import { ResultMismatchError, StepReader } from "../../../src/store/kv/step-reader";
import { RunningChecksum } from "../../../src/store/snapshots/running-checksum";
import { corruptCompared } from "../actions/corrupt-compared";
import { rotNewestSnapshot } from "../actions/rot-snapshot";
import { NO_UNEXPECTED_STOP, PROGRESS, SENT_SNAPSHOT_VERIFIED } from "../check-names";
import { leaveBehind } from "./lagging";
import { type Mutant, replace } from "./mutant";

const damagedSnapshotSent: Mutant = {
  id: "damaged-snapshot-sent",
  bug: "A leader does not verify the snapshot that it sends, so a follower rejects it forever.",
  source: "Balsa 0.4.0",
  caughtBy: [SENT_SNAPSHOT_VERIFIED],
  patches: (countCall) => [
    replace(RunningChecksum.prototype, "add", () => () => {
      countCall();
      return true;
    }),
  ],
  script: {
    seedsMax: 1,
    play({ demand, kit, run }) {
      const { leader } = leaveBehind(kit);
      rotNewestSnapshot(run, leader, { place: 0.5, bit: 0 });
      kit.heal();
      demand(PROGRESS, () => kit.isAgreed, 5000);
    },
  },
};

const leadersResultAsserted: Mutant = {
  id: "leaders-result-asserted",
  bug: "A follower asserts that its own history matches the result that the leader sent.",
  source: "Balsa 0.4.0",
  caughtBy: [NO_UNEXPECTED_STOP],
  stopsWith: "the history matches the result",
  patches: (countCall) => [
    replace<StepReader["read"]>(
      StepReader.prototype,
      "read",
      (read) =>
        function* (this: StepReader, step) {
          try {
            return yield* read.call(this, step);
          } catch (error) {
            if (!(error instanceof ResultMismatchError)) throw error;
            countCall();
            throw new AssertionError("the history matches the result");
          }
        },
    ),
  ],
  script: {
    seedsMax: 1,
    play({ kit, run }) {
      kit.leader();
      kit.run(2500);
      corruptCompared.perform(run, { downMs: 3000 }, 0);
      kit.run(4000);
    },
  },
};

export const spreadingDamageMutants = [damagedSnapshotSent, leadersResultAsserted];
