/** Bugs that delete the only copy of a write. */
import { RaftActor } from "../../../src/actors/raft/raft.actor";
import { SnapshotInstaller } from "../../../src/actors/snapshots/snapshot-installer";
import type { TermHistory } from "../../../src/model/term-history";
import type { StartId, Term } from "../../../src/model/types";
import { Mount } from "../../../src/simulation/disk/disk";
import { LAST_COPY } from "../check-names";
import {
  checkLastCopies,
  OUTRUN,
  playDivergedCopy,
  playIsolatedCopy,
  playLateCopy,
  playSecondRejoin,
} from "../last-copies";
import { Revert } from "../reverts";
import { withoutTermIds } from "./forks";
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

/** The IDs that the newest copy has for its terms. */
const ownIds = new Map<Term, StartId | null>();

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
    patches: withoutTermIds((countCall) => [
      replace(SnapshotInstaller.prototype, "isLogRedundant", () => () => {
        countCall();
        return true;
      }),
    ]),
    script: {
      seedsMax: 1,
      play: ({ run }) => playLateCopy(run.scenario.seed, ["write"], [...OUTRUN, "restart"]),
    },
  },
  {
    ...deleted,
    id: "term-without-id-proves-log",
    bug: "A snapshot that lists a log's last term counts as proof, whatever the ID.",
    source: "Balsa 0.14.0",
    patches: withoutTermIds((countCall) => [
      replace<(terms: TermHistory) => boolean>(
        SnapshotInstaller.prototype,
        "isLogRedundant",
        (isRedundant) =>
          function (this: SnapshotInstaller, terms) {
            countCall();
            return isRedundant.call(
              this,
              terms.map((past) => ({ ...past, id: ownIds.get(past.term) ?? past.id })),
            );
          },
      ),
    ]),
    script: {
      seedsMax: 1,
      play({ run }) {
        const revert = new Revert(run.scenario.seed, 3, ["elect", "write"], checkLastCopies);
        const { newest, sim } = revert;
        sim.boot(newest);
        sim.run(100);
        for (const { id, term } of newest.running?.projection.terms ?? []) ownIds.set(term, id);
        sim.kill(newest);
        revert.startOlderFirst(OUTRUN);
      },
    },
  },
  {
    ...deleted,
    id: "verification-outlives-connection",
    bug: "What a follower has verified still counts after a new connection to its leader.",
    source: "A review",
    patches: withoutTermIds((countCall) => [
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
    ]),
    script: { seedsMax: 1, play: ({ run }) => playIsolatedCopy(run.scenario.seed) },
  },
];
