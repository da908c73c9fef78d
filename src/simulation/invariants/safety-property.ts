import type { SimulatedCluster } from "../cluster/cluster";
import type { ClusterObserver } from "../node/node";
import type { GlobalState } from "./global-state";

/**
 * An invariant of the Raft paper that needs only the global state. The tests and the playground
 * share these. The other invariants are in `test/checker/invariants`.
 */
export interface SafetyProperty {
  /** Such as "election safety". */
  readonly name: string;
  /** Returns the observer that checks it. `violate` may throw or return. */
  watch(
    world: { readonly cluster: SimulatedCluster; readonly globalState: GlobalState },
    violate: (detail: string) => void,
  ): ClusterObserver;
}
