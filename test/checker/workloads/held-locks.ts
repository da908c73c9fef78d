/** Checks that a holder's entry lasts until the holder releases it, or its lease expires. */
import { leaseId, logIndex } from "../../../src/model/types";
import type { ClusterObserver } from "../../../src/simulation/node/node";
import { HOLDER_KEEPS_ENTRY } from "../check-names";
import type { Run } from "../run";

export interface HeldEntry {
  readonly key: string;
  /** The response of etcd's `Lock` has no token. */
  readonly token?: number;
}

export class HeldLocks {
  readonly #run: Run;
  readonly #entries = new Set<HeldEntry>();

  constructor(run: Run) {
    this.#run = run;
  }

  readonly observer: ClusterObserver = {
    onApplied: () => {
      for (const entry of this.#entries) this.#check(entry);
    },
  };

  /** A client was granted a lock. It calls the returned function before it sends its release. */
  hold(entry: HeldEntry): () => void {
    this.#entries.add(entry);
    this.#check(entry);
    return () => this.#entries.delete(entry);
  }

  #check(entry: HeldEntry): void {
    const { cluster, order } = this.#run;
    const { key, token } = entry;
    const { createRevision, index } = order.model.versionAt(key, logIndex(order.model.lastIndex));
    if (createRevision > 0 && createRevision === (token ?? createRevision)) return;
    this.#entries.delete(entry);
    const lease = leaseId(BigInt(`0x${key.slice(key.lastIndexOf("/") + 1)}`));
    if (order.model.expected(index)?.expired.includes(lease)) return;
    cluster.violate(HOLDER_KEEPS_ENTRY, `${key} is gone, although its holder has not released it`);
  }
}
