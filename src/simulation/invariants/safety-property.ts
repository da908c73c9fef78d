import type { SimulatedCluster } from "../cluster";
import type { ClusterObserver } from "../node";
import type { Ghost } from "./ghost";

/**
 * An invariant of the Raft paper that needs only the ghost state. The tests and the playground
 * share these. The other invariants are in `test/checker/invariants`.
 */
export interface SafetyProperty {
  /** As "I1 election safety". */
  readonly name: string;
  /** Returns the observer that checks it. `violate` may throw or return. */
  watch(
    world: { readonly cluster: SimulatedCluster; readonly ghost: Ghost },
    violate: (detail: string) => void,
  ): ClusterObserver;
}
