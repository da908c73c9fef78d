/** Checks that a holder's entry lasts until the holder releases it, or its lease expires. */
import type { Txn } from "../../../src/model/txn";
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
    const { key } = entry;
    const index = this.#indexOfDeletion(entry);
    if (index === null) return;
    this.#entries.delete(entry);
    const lease = leaseId(BigInt(`0x${key.slice(key.lastIndexOf("/") + 1)}`));
    const { command, expired = [] } = order.model.expected(index) ?? {};
    if (expired.includes(lease) || (command?.op === "txn" && deletesRange(command))) return;
    cluster.violate(HOLDER_KEEPS_ENTRY, `${key} is gone, although its holder has not released it`);
  }

  /** Returns null while the entry exists. Its lease may have created another one since. */
  #indexOfDeletion({ key, token }: HeldEntry): number | null {
    const { model } = this.#run.order;
    let later: number | null = null;
    for (let at = model.lastIndex; at > 0; at = later - 1) {
      const { createRevision, index } = model.versionAt(key, logIndex(at));
      if (createRevision > 0 && createRevision === (token ?? createRevision)) break;
      later = index;
    }
    return later;
  }
}

/** Other workloads sometimes delete all keys. A lock request deletes only single keys. */
const deletesRange = ({ failure, success }: Txn): boolean =>
  [...success, ...failure].some((operation) =>
    operation.op === "txn"
      ? deletesRange(operation)
      : operation.op === "delete" && operation.end !== null,
  );
