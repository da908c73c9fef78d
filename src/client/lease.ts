/** A lease that renews itself: what a program holds while it runs. */

import type { CallOptions } from "./call";
import { type ClientError, isClientError } from "./errors";
import { causeOfDenial, fault, isDenial, readingFrom } from "./faults";
import type { Leases } from "./leases";
import { REOPEN_MS_MAX, TIMEOUT_MS_MAX } from "./limits";
import type { LeaseAnswer } from "./responses";
import { pause, type Surroundings } from "./surroundings";

/** Renewed when a third of its time is over, and given up a little before the nodes do. */
const RENEWED_AFTER = 1 / 3;
const LOST_AFTER = 0.9;
/** Leases of a program are renewed at so many moments of that third, those of a moment together. */
const MOMENTS = 20;
/** Timers take no more than 24 days. */
const PAUSE_MS_MAX = 86_400_000;

/** How long a failed call waits for its lease to be revoked, and how long that is tried. */
const ABANDON_WAIT_MS = 500;
const ABANDON_TIMEOUT_MS = 3_000;

/** What a lease begins with. */
interface LeaseStart {
  /** When the request was sent whose answer is known. */
  readonly renewedAtMs: number;
  /**
   * Whether only the word of the nodes ends it, who end none during an outage. Its owner then does
   * nothing that only one may do: it waits for a lock, or keeps a key set.
   */
  readonly outlastsOutages: boolean;
}

/** A lease that renews itself until it is ended, or lost. */
export class Lease {
  /** For `set` and transactions: the keys end with it. */
  readonly id: string;
  readonly ttlMs: number;
  private readonly lost = new AbortController();
  /** When the last renewal that was answered had been sent: its time counts from then. */
  private renewedAtMs: number;
  private readonly outlastsOutages: boolean;
  /** Whether its keys are known to be gone. */
  private isGone = false;

  /** @internal */
  constructor(
    private readonly surroundings: Surroundings,
    private readonly leases: Leases,
    { lease, ttl_ms }: LeaseAnswer,
    { outlastsOutages, renewedAtMs }: LeaseStart,
  ) {
    this.id = lease;
    this.ttlMs = ttl_ms;
    this.renewedAtMs = renewedAtMs;
    this.outlastsOutages = outlastsOutages;
    void this.keep();
  }

  /** Aborted when it is ended, or can no longer be relied on: its keys may be gone. */
  get signal(): AbortSignal {
    return this.lost.signal;
  }

  /** The time until the earliest moment at which it can expire; 0 if its keys are gone. */
  remainingMs(): number {
    return this.isGone ? 0 : this.leftMs(1);
  }

  /** @internal */
  noteDeleted(key: string): void {
    this.isGone = true;
    this.lost.abort(deleted(key));
  }

  /** @internal */
  noteDenied(error: ClientError): void {
    this.lost.abort(Object.assign(lostBecause(causeOfDenial(error)), { cause: error }));
  }

  /**
   * The same lease once the wait is over, with time enough to rely on. **Errors**: those of a
   * renewal: `lease_not_found` where it has ended, as while this program was stopped.
   *
   * @internal
   */
  async afterWait({ signal }: CallOptions): Promise<Lease> {
    const { id: lease, leases, surroundings, ttlMs: ttl_ms } = this;
    if (this.leftMs(1 / 2) < 1) {
      const sentAtMs = surroundings.nowMs();
      await leases.renew(lease, signal === undefined ? {} : { signal });
      this.renewedAtMs = sentAtMs;
    }
    this.lost.abort(lostBecause("its wait is over"));
    const { renewedAtMs } = this;
    return new Lease(
      surroundings,
      leases,
      { lease, ttl_ms },
      { renewedAtMs, outlastsOutages: false },
    );
  }

  /** Deletes its keys. Where that fails, they end when its time is over. */
  async end(options: CallOptions = {}): Promise<void> {
    await this.revoke(options);
  }

  /**
   * Revokes it after a failure or an abort, without holding up the caller during an outage. If the
   * revocation fails, the lease expires.
   *
   * @internal
   */
  async abandon(): Promise<void> {
    const settled = new AbortController();
    const stopWaiting = () => settled.abort();
    this.revoke({ timeoutMs: ABANDON_TIMEOUT_MS }).then(stopWaiting, stopWaiting);
    await pause(this.surroundings, ABANDON_WAIT_MS, settled.signal);
  }

  /**
   * Revokes it after the work that relied on `key`. If that fails, the lease expires.
   * **Errors**: `lease_not_found` if the key was already gone.
   *
   * @internal
   */
  async release(key: string, { signal }: CallOptions): Promise<void> {
    const timeoutMs = Math.min(this.ttlMs, TIMEOUT_MS_MAX);
    const count = await this.revoke({ signal, timeoutMs }).catch(() => null);
    if (count === null && signal?.aborted) await this.abandon();
    // With a late answer its time may have been over only after the work.
    const hadTime = this.leftMs(LOST_AFTER) >= 1;
    if (count === 0 && hadTime) throw deleted(key);
  }

  /**
   * Asks the clock, too: nothing renews the lease, or aborts its signal, while the program blocks
   * its event loop. **Errors**: `lease_not_found`.
   *
   * @internal
   */
  assertKept(): void {
    if (this.leftMs(LOST_AFTER) < 1) this.lost.abort(lostBecause("it was not renewed in time"));
    this.signal.throwIfAborted();
  }

  /** Answers how many keys it had. */
  private async revoke(options: CallOptions): Promise<number> {
    this.lost.abort(lostBecause("it was ended"));
    try {
      return (await this.leases.revoke(this.id, options)).deleted;
    } catch (error) {
      if (!isClientError(error, "lease_not_found")) throw error;
      return 0;
    }
  }

  private leftMs(part: number): number {
    return Math.max(0, this.renewedAtMs + this.ttlMs * part - this.surroundings.nowMs());
  }

  /** How long until the next renewal. */
  private restMs(): number {
    const momentMs = (this.ttlMs * RENEWED_AFTER) / MOMENTS;
    const dueAtMs = this.renewedAtMs + this.ttlMs * RENEWED_AFTER;
    return Math.floor(dueAtMs / momentMs) * momentMs - this.surroundings.nowMs();
  }

  private async keep(): Promise<void> {
    const { signal, surroundings } = this;
    const { clusterId } = this.leases;
    for (;;) {
      await pause(surroundings, Math.min(PAUSE_MS_MAX, Math.max(0, this.restMs())), signal);
      if (signal.aborted) return;
      // A restored cluster may know the lease, but lacks the writes made after the backup.
      if (clusterId !== null && clusterId !== this.leases.clusterId) {
        this.lost.abort(lostBecause("the cluster was replaced, as by a restore"));
        return;
      }
      const sentAtMs = surroundings.nowMs();
      const timeoutMs = this.patienceMs(TIMEOUT_MS_MAX);
      if (timeoutMs < 1) {
        this.lost.abort(lostBecause("it could not be renewed in time"));
        return;
      }
      try {
        const batchTimeoutMs = this.ttlMs * (LOST_AFTER - RENEWED_AFTER);
        await this.leases.renewTogether(this.id, { batchTimeoutMs, timeoutMs, signal });
        this.renewedAtMs = sentAtMs;
      } catch (error) {
        // Any other failure may pass before its time is over.
        if (isClientError(error, "lease_not_found")) {
          this.isGone = true;
          this.lost.abort(error);
        }
        if (isClientError(error) && isDenial(error)) this.noteDenied(error);
        await pause(surroundings, this.patienceMs(REOPEN_MS_MAX), signal);
      }
    }
  }

  /** At most `mostMs`, and no longer than the lease can be relied on. */
  private patienceMs(mostMs: number): number {
    return this.outlastsOutages ? mostMs : Math.min(mostMs, this.leftMs(LOST_AFTER));
  }
}

const deleted = (key: string): ClientError =>
  lostBecause(`the key ${key} was deleted or overwritten, or its lease was revoked`);

function lostBecause(reason: string): ClientError {
  const detail = `the lease is lost: ${reason}`;
  return fault("lease_not_found", readingFrom(""), { detail, outcome: null, retryable: false });
}
