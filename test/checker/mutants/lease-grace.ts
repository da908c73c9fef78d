/** Bugs in the grace that leases get after an outage. Random runs detect them. */
import { LeaseGrace } from "../../../src/actors/retention/lease-grace";
import { LEASE_KEPT, LEASES_EXPIRE } from "../check-names";
import { type Mutant, replace } from "./mutant";

const alwaysFalse = (method: string) => (countCall: () => void) => [
  replace(LeaseGrace.prototype, method, () => () => {
    countCall();
    return false;
  }),
];

export const leaseGraceMutants: readonly Mutant[] = [
  {
    id: "no-lease-grace",
    bug: "After an outage, leases expire before their holders can get through.",
    source: "ours: release 0.9.0",
    caughtBy: [LEASE_KEPT],
    firstSeed: 35,
    patches: alwaysFalse("isCovered"),
  },
  {
    id: "endless-lease-grace",
    bug: "The grace continues although no further holder comes back.",
    source: "ours: a dead instance must leave service discovery",
    caughtBy: [LEASES_EXPIRE],
    firstSeed: 35,
    patches: alwaysFalse("hasEnded"),
  },
  {
    id: "lock-spared",
    bug: "The lock of a dead holder is kept during the grace.",
    source: "ours: a lock's holder stops by its own clock",
    caughtBy: [LEASES_EXPIRE],
    firstSeed: 35,
    patches: alwaysFalse("mayHoldLock"),
  },
];
