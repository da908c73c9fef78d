/** Bugs that delete the only copy of a write. */
import { RaftActor } from "../../../src/actors/raft/raft.actor";
import { SnapshotInstaller } from "../../../src/actors/snapshots/snapshot-installer";
import { logIndex, term } from "../../../src/model/types";
import { Mount } from "../../../src/simulation/disk/disk";
import { LAST_COPY } from "../check-names";
import {
  OUTRUN,
  playBriefMeeting,
  playDivergedCopy,
  playIsolatedCopy,
  playLateCopy,
  playSecondRejoin,
} from "../last-copies";
import { type Mutant, replace } from "./mutant";

/** Deletes the files that should move to a set with this prefix. */
const deleting = (prefix: string) => (countCall: () => void) => [
  replace<Mount["rename"]>(
    Mount.prototype,
    "rename",
    (rename) =>
      function (this: Mount, from, to) {
        if (!to.startsWith(prefix)) return rename.call(this, from, to);
        countCall();
        this.remove(from);
      },
  ),
];

const deleted = { source: "Balsa 0.13.0", caughtBy: [LAST_COPY] } as const;

export const lastCopyMutants: readonly Mutant[] = [
  {
    ...deleted,
    id: "second-rejoin-deletes",
    bug: "A rejoin deletes the files that the previous one has set aside.",
    patches: deleting("kept-removed-"),
    script: { seedsMax: 1, play: ({ run }) => playSecondRejoin(run.scenario.seed) },
  },
  {
    ...deleted,
    id: "divergence-deletes",
    bug: "A node whose state has diverged deletes its log.",
    patches: deleting("kept-diverged-"),
    script: { seedsMax: 1, play: ({ run }) => playDivergedCopy(run.scenario.seed) },
  },
  {
    ...deleted,
    id: "late-copy-overwritten",
    bug: "A snapshot deletes a log that was not compared with the leader's.",
    patches: (countCall) => [
      replace(SnapshotInstaller.prototype, "isLogRedundant", () => () => {
        countCall();
        return true;
      }),
    ],
    script: {
      seedsMax: 1,
      play: ({ run }) => playLateCopy(run.scenario.seed, ["write"], [...OUTRUN, "restart"]),
    },
  },
  {
    ...deleted,
    id: "met-peer-counts-as-matched",
    bug: "A handshake counts as proof that the peer's log has matched.",
    source: "A review",
    patches: (countCall) => [
      replace<RaftActor["step"]>(
        RaftActor.prototype,
        "step",
        (step) =>
          function (this: RaftActor, event) {
            if (event.type !== "peer.met") return step.call(this, event);
            countCall();
            return step.call(this, { ...event, lastLogIndex: logIndex(0), lastLogTerm: term(0) });
          },
      ),
    ],
    script: { seedsMax: 1, play: ({ run }) => playBriefMeeting(run.scenario.seed) },
  },
  {
    ...deleted,
    id: "verification-outlives-connection",
    bug: "What a follower has verified still counts after a new connection to its leader.",
    source: "A review",
    patches: (countCall) => [
      replace<RaftActor["step"]>(
        RaftActor.prototype,
        "step",
        (step) =>
          function (this: RaftActor, event) {
            if (event.type !== "peer.met" || this.context.verifiedIndex === 0)
              step.call(this, event);
            else countCall();
          },
      ),
    ],
    script: { seedsMax: 1, play: ({ run }) => playIsolatedCopy(run.scenario.seed) },
  },
];
