/** Counts the leases that a grace has kept after their deadline, for the log and for `why`. */
import type { LeaseId } from "../../model/types";
import type { Logger } from "../runtime/logger";

export interface SparedCounts {
  readonly spared: number;
  /** How many of the spared leases have been renewed since. */
  readonly renewed: number;
}

export class SparedLeases {
  readonly #spared = new Set<LeaseId>();
  readonly #renewed = new Set<LeaseId>();
  #hasLoggedStart = false;

  constructor(private readonly logger: Logger) {}

  get counts(): SparedCounts {
    return { spared: this.#spared.size, renewed: this.#renewed.size };
  }

  add(id: LeaseId): void {
    this.#spared.add(id);
  }

  onRenewed(id: LeaseId): void {
    if (this.#spared.has(id)) this.#renewed.add(id);
  }

  /** Logs once in each grace, as soon as it has spared a lease. */
  logStart(leaseCount: number): void {
    if (this.#hasLoggedStart || this.#spared.size === 0) return;
    this.#hasLoggedStart = true;
    const message = "lease grace started: overdue leases wait for their holders after an outage";
    this.logger("info", message, { spared: this.#spared.size, leases: leaseCount });
  }

  /** Logs the end of a grace whose start was logged, and resets the counts. */
  finish(): void {
    if (this.#spared.size === 0) return;
    if (this.#hasLoggedStart) {
      this.logger("info", "lease grace ended: overdue leases expire again", { ...this.counts });
    }
    this.#hasLoggedStart = false;
    this.#spared.clear();
    this.#renewed.clear();
  }
}
