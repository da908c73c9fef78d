/** Bugs that delete the only copy of a write. */
import { SnapshotInstaller } from "../../../src/actors/snapshots/snapshot-installer";
import { Mount } from "../../../src/simulation/disk/disk";
import { LAST_COPY } from "../check-names";
import { OUTRUN, playDivergedCopy, playLateCopy, playSecondRejoin } from "../last-copies";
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
];
