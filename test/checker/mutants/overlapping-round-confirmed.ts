import { Reads } from "../../../src/actors/requests/reads";
import { LOG_ORDER } from "../check-names";
import { type Mutant, replace } from "./mutant";

/** Shorter than an election timeout, and longer than the two steps that follow. */
const CLOG_MS = 60;
const STEP_MS = 20;

export const overlappingRoundConfirmed: Mutant = {
  id: "overlapping-round-confirmed",
  bug: "The read index of one round also confirms a later round that overlaps it.",
  source: "ours: a node has up to two read rounds in flight",
  caughtBy: [LOG_ORDER],
  patches: (countCall) => [
    replace<Reads["onConfirmed"]>(
      Reads.prototype,
      "onConfirmed",
      (onConfirmed) =>
        function (this: Reads, read, readIndex) {
          countCall();
          onConfirmed.call(this, read, readIndex);
          onConfirmed.call(this, read + 1, readIndex);
        },
    ),
  ],
  // A follower starts a second round after a write, while its first read index is still delayed.
  script: {
    setup: { limits: { fullRoundReads: 1 } },
    seedsMax: 10,
    play({ kit, read, run, write }) {
      const leader = kit.leader();
      kit.run(1000);
      for (const follower of kit.others(leader)) {
        run.cluster.network.clog(leader.id, follower.id, CLOG_MS);
        read(follower);
        kit.run(STEP_MS);
        write(leader, `missed by ${follower.id}`);
        kit.run(STEP_MS);
        read(follower);
        kit.run(1000);
      }
    },
  },
};
