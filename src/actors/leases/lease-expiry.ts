/** Has the leader end leases whose time is up. The log decides: a renewal that came first wins. */
import { RequestError } from "../../model/errors";
import type { LeaseId } from "../../model/types";
import type { KvProjection } from "../../store/kv/kv-projection";
import type { Clock } from "../clock";
import type { NodeLimits } from "../limits";
import type { Proposals } from "../requests/proposals";
import type { ClusterTime } from "./cluster-time";

export interface LeaseExpiryOptions {
  readonly clock: Clock;
  readonly limits: Pick<
    NodeLimits,
    "expiryCheckMs" | "expiryTimeoutMs" | "leasesExpiredMax" | "leaseKeysExpiredMax"
  >;
  readonly projection: Pick<KvProjection, "leases">;
  readonly proposals: Pick<Proposals, "proposeAsLeader">;
  readonly time: Pick<ClusterTime, "timeMs">;
  /** Whether this node leads and takes writes. */
  isServing(): boolean;
}

export class LeaseExpiry {
  readonly #options: LeaseExpiryOptions;
  #isProposing = false;
  #timer: unknown = null;

  constructor(options: LeaseExpiryOptions) {
    this.#options = options;
  }

  start(): void {
    const { clock, isServing, limits, projection, time } = this.#options;
    this.#timer = clock.setTimeout(() => {
      if (!this.#isProposing) {
        // Followers look, too, so that they forget the leases that have ended.
        const isEnding = isServing();
        const due = projection.leases.takeDue(time.timeMs, { isEnding });
        if (isEnding) this.#expire(due);
      }
      this.start();
    }, limits.expiryCheckMs);
  }

  stop(): void {
    this.#options.clock.clearTimeout(this.#timer);
  }

  /** Ends leases one entry at a time, so that other writes are not delayed. */
  #expire(due: readonly LeaseId[]): void {
    const leases = this.#firstOf(due);
    if (leases.length === 0) return;
    this.#isProposing = true;
    const { limits, proposals } = this.#options;
    const command = { op: "revoke", idempotencyKey: null, leases, isExpiry: true } as const;
    proposals.proposeAsLeader(command, limits.expiryTimeoutMs, (end) => {
      this.#isProposing = false;
      // What is left here is found due again.
      if (!(end instanceof RequestError)) this.#expire(due.slice(leases.length));
    });
  }

  /** As many leases as one entry ends: at least one, with all its keys. */
  #firstOf(due: readonly LeaseId[]): readonly LeaseId[] {
    const { limits, projection } = this.#options;
    let keys = 0;
    const end = due.findIndex((lease, place) => {
      keys += projection.leases.keysOf(lease).size;
      const isTooMuch = place >= limits.leasesExpiredMax || keys > limits.leaseKeysExpiredMax;
      return isTooMuch && place > 0;
    });
    return end < 0 ? due : due.slice(0, end);
  }
}
