/** Bugs that give a lock two holders, because something was checked once and trusted later. */
import { LockAttempt } from "../../../src/api/service/handlers/lock-attempt";
import { Lease } from "../../../src/client/coordination/renewed-lease";
import { type ClientRuntime, pause } from "../../../src/client/http/runtime";
import { HOLDER_KEEPS_ENTRY, HOLDER_NOTIFIED } from "../check-names";
import { type Mutant, replace } from "./mutant";

/** The private members of a `Lease`. */
interface LeaseInternals {
  readonly outlastsOutages: boolean;
  readonly runtime: ClientRuntime;
  readonly signal: AbortSignal;
}

const workStartsOnExpiredLease: Mutant = {
  id: "work-starts-on-expired-lease",
  bug: "The renewal after a wait is trusted however long it has taken.",
  source: "ours, up to 0.11.0",
  caughtBy: [HOLDER_NOTIFIED],
  firstSeed: 46,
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

const abandonedRequestFreesLock: Mutant = {
  id: "abandoned-request-frees-lock",
  bug: "A request on a paused node withdraws the entry with which its retry holds the lock.",
  source: "ours, up to 0.11.0, and etcd 3.5.30",
  caughtBy: [HOLDER_KEEPS_ENTRY],
  firstSeed: 70,
  patches: (countCall) => [
    replace<() => boolean>(LockAttempt.prototype, "mayBeWithdrawn", () => () => {
      countCall();
      return false;
    }),
  ],
};

export const stalledLockMutants: readonly Mutant[] = [
  workStartsOnExpiredLease,
  busyHolderNotifiedLate,
  abandonedRequestFreesLock,
];
