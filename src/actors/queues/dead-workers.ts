/**
 * Knows which dead workers of one queue still have claims, which are called *orphans*. It searches
 * the claims once, and is then notified of each worker that may have died.
 */
import { JOBS_PER_REQUEST_MAX } from "../../model/job-operations";
import type { Claim } from "../../model/queue/requests";
import type { Key } from "../../model/types";
import type { QueueMonitor } from "../../store/kv/queue/queue-monitor";

/** How many workers one step of the search examines. */
const SEARCH_STEP_WORKERS = 1_024;

export class DeadWorkers {
  /** No request takes the orphans before this time. It is infinite while one is ending them. */
  takenUntilMs = 0;
  /** Every dead worker with claims before `#searchFrom`, and possibly other workers. */
  readonly #suspected = new Set<Key>();
  /** Where in `active` the search continues, or null once it is complete. */
  #searchFrom: string | null = "";

  constructor(
    private readonly queue: Key,
    private readonly monitor: QueueMonitor,
  ) {}

  get isSearching(): boolean {
    return this.#searchFrom !== null;
  }

  searchAgain(): void {
    this.#searchFrom = "";
  }

  /** Checks a worker whose key was deleted, or whose claims have changed. */
  check(worker: Key): void {
    if (this.monitor.findOrphans(this.queue, worker, 1).length > 0) this.#suspected.add(worker);
  }

  /** Returns as many orphans as one entry may end. It also takes the next step of the search. */
  findOrphans(limit = JOBS_PER_REQUEST_MAX): Claim[] {
    if (this.#searchFrom !== null) this.#search();
    const orphans = new Map<Key, Claim>();
    for (const worker of this.#suspected) {
      const claims = this.monitor.findOrphans(this.queue, worker, limit - orphans.size);
      if (claims.length === 0) this.#suspected.delete(worker);
      // A write by hand can give a job two claims, but a transaction may name it only once.
      for (const claim of claims) orphans.getOrInsert(claim.id, claim);
      if (orphans.size === limit) break;
    }
    return [...orphans.values()];
  }

  #search(): void {
    for (let left = SEARCH_STEP_WORKERS; left > 0 && this.#searchFrom !== null; left--) {
      const found = this.monitor.findClaimant(this.queue, this.#searchFrom);
      this.#searchFrom = found?.next ?? null;
      if (found?.worker) this.check(found.worker);
    }
  }
}
