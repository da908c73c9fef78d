/** Bugs that give a lock two holders, because something was checked once and trusted later. */
import { Lease } from "../../../src/client/coordination/renewed-lease";
import { type ClientRuntime, pause } from "../../../src/client/http/runtime";
import { HISTORY_LEVEL } from "../../../src/model/levels";
import { HOLDER_NOTIFIED } from "../check-names";
import { holdWithStalls, type StalledHolderOptions } from "../workloads/stalled-holders";
import { type Mutant, replace } from "./mutant";
import type { Script } from "./script";

/** The private members of a `Lease`. */
interface LeaseInternals {
  readonly outlastsOutages: boolean;
  readonly runtime: ClientRuntime;
  readonly signal: AbortSignal;
}

/** One program takes a lock on a starved machine. */
const stalledHolder = (options: Omit<StalledHolderOptions, "call" | "steps">): Script => ({
  seedsMax: 1,
  play({ kit, run }) {
    kit.until(() => (kit.leader().running?.projection.level ?? 0) >= HISTORY_LEVEL);
    const lock = { name: "job", node: kit.leader() };
    run.leaseHolders.start("holder", (host) =>
      holdWithStalls(run, host, lock, { call: "lock", steps: 10, ...options }),
    );
    kit.run(10_000);
  },
});

const workStartsOnExpiredLease: Mutant = {
  id: "work-starts-on-expired-lease",
  bug: "The renewal after a wait is trusted however long it has taken.",
  source: "ours, up to 0.11.0",
  caughtBy: [HOLDER_NOTIFIED],
  script: stalledHolder({ stalls: [0.55, 1.1], stepMs: 130, isCutOff: false }),
  patches: (countCall) => {
    let isStarting = false;
    return [
      replace<() => boolean>(
        Lease.prototype,
        "isOverdue",
        (isOverdue) =>
          function (this: LeaseInternals) {
            return !this.outlastsOutages && !isStarting && isOverdue.call(this);
          },
      ),
      replace<() => Lease>(
        Lease.prototype,
        "toExclusive",
        (toExclusive) =>
          function (this: Lease) {
            countCall();
            isStarting = true;
            try {
              return toExclusive.call(this);
            } finally {
              isStarting = false;
            }
          },
      ),
    ];
  },
};

const busyHolderNotifiedLate: Mutant = {
  id: "busy-holder-notified-late",
  bug: "An overdue lease aborts its signal only after further turns of the event loop.",
  source: "ours, up to 0.11.0",
  caughtBy: [HOLDER_NOTIFIED],
  script: stalledHolder({ stalls: [], stepMs: 270, isCutOff: true }),
  patches: (countCall) => [
    replace<(delayMs: number) => Promise<void>>(
      Lease.prototype,
      "pauseUnlessOverdue",
      () =>
        function (this: LeaseInternals, delayMs) {
          countCall();
          return pause(this.runtime, delayMs, this.signal);
        },
    ),
  ],
};

export const stalledLockMutants: readonly Mutant[] = [
  workStartsOnExpiredLease,
  busyHolderNotifiedLate,
];
