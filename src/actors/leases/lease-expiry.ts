/** Revokes expired leases on the leader. A renewal that precedes the revocation in the log wins. */
import { RequestError } from "../../model/errors";
import type { LeaseId } from "../../model/types";
import type { KvProjection } from "../../store/kv/kv-projection";
import type { Clock } from "../clock";
import { every, type Interval, type Module } from "../module";
import type { RaftHost } from "../raft-host";
import type { Proposals } from "../requests/proposals";
import type { ClusterTime } from "./cluster-time";

export const defaultExpiryLimits = {
  /** How often the leader checks for expired leases. */
  expiryCheckMs: 250,
  /** How long the entry that revokes them may take before the next check. */
  expiryTimeoutMs: 1000,
  /** Leases that one entry revokes. */
  leasesExpiredMax: 1000,
  /** Keys that one entry deletes. A single lease is always revoked with all its keys. */
  leaseKeysExpiredMax: 10_000,
};
export type ExpiryLimits = Readonly<typeof defaultExpiryLimits>;

export interface LeaseExpiryOptions {
  readonly clock: Clock;
  readonly limits: ExpiryLimits;
  readonly projection: Pick<KvProjection, "leases">;
  readonly proposals: Pick<Proposals, "proposeAsLeader">;
  readonly time: Pick<ClusterTime, "timeMs">;
  readonly host: Pick<RaftHost, "isServing">;
}

export class LeaseExpiry implements Module {
  readonly #options: LeaseExpiryOptions;
  #isProposing = false;
  readonly #interval: Interval;

  constructor(options: LeaseExpiryOptions) {
    this.#options = options;
    this.#interval = every(options.clock, options.limits.expiryCheckMs, () => this.#check());
  }

  start(): void {
    this.#interval.start();
  }

  stop(): void {
    this.#interval.stop();
  }

  /** Also runs on followers, to drop revoked leases from the expiry queue. */
  #check(): void {
    if (this.#isProposing) return;
    const { host, projection, time } = this.#options;
    const isEnding = host.isServing;
    const due = projection.leases.takeDue(time.timeMs, { isEnding });
    if (isEnding) this.#expire(due);
  }

  /** Ends leases one entry at a time, so that other writes are not delayed. */
  #expire(due: readonly LeaseId[]): void {
    const leases = this.#nextBatch(due);
    if (leases.length === 0) return;
    this.#isProposing = true;
    const { limits, proposals } = this.#options;
    const command = { op: "revoke", idempotencyKey: null, leases, isExpiry: true } as const;
    proposals.proposeAsLeader(command, limits.expiryTimeoutMs, (end) => {
      this.#isProposing = false;
      // After an error, the next check finds the remaining leases again.
      if (!(end instanceof RequestError)) this.#expire(due.slice(leases.length));
    });
  }

  /** Returns the leases that fit into one entry, and always at least one. */
  #nextBatch(due: readonly LeaseId[]): readonly LeaseId[] {
    const { limits, projection } = this.#options;
    let keys = 0;
    const end = due.findIndex((lease, position) => {
      keys += projection.leases.keysOf(lease).size;
      const exceedsLimit = position >= limits.leasesExpiredMax || keys > limits.leaseKeysExpiredMax;
      return exceedsLimit && position > 0;
    });
    return end < 0 ? due : due.slice(0, end);
  }
}
