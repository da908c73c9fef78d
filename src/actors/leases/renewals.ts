/**
 * Gathers renewals, because an entry costs nearly the same whatever it holds: ten thousand leases
 * that are renewed three times in their time are a thousand renewals a second.
 */
import { ANONYMOUS } from "../../model/access";
import type { CommandResult } from "../../model/command";
import { RequestError, shuttingDown, timedOut } from "../../model/errors";
import type { RenewalOptions } from "../../model/lease";
import { type LeaseId, NOBODY } from "../../model/types";
import type { Clock } from "../clock";
import type { Module } from "../module";
import type { Deadline, Deadlines } from "../requests/deadlines";
import type { Proposals } from "../requests/proposals";
import type { Settle } from "../requests/request-queue";

export const defaultRenewalLimits = {
  /** The least time between two entries of renewals. */
  renewalsEveryMs: 250,
  /** A batch with this many leases is proposed at once. */
  renewalBatchLeasesMax: 10_000,
  /** How long that entry may take. */
  renewalTimeoutMs: 5000,
};
export type RenewalLimits = Readonly<typeof defaultRenewalLimits>;

export interface RenewalsOptions {
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  readonly limits: RenewalLimits;
  readonly proposals: Pick<Proposals, "propose">;
}

interface Renewal {
  readonly leases: readonly LeaseId[];
  readonly deadline: Deadline;
  readonly settle: Settle<readonly number[]>;
}

export class Renewals implements Module {
  readonly #options: RenewalsOptions;
  #waiting: Renewal[] = [];
  /** Of all callers that wait. */
  #leases = 0;
  /** The same for all callers that wait, because the log accepts or refuses a whole entry. */
  #isAnonymous = false;
  #sentAtMs = Number.NEGATIVE_INFINITY;
  #timer: unknown = null;
  #isStopped = false;

  constructor(options: RenewalsOptions) {
    this.#options = options;
  }

  /** Ends with each lease's whole time, which it has again; 0 where there is no such lease. */
  renew(
    leases: readonly LeaseId[],
    { isAnonymous = false, isUrgent = false, timeoutMs }: RenewalOptions,
    settle: Settle<readonly number[]>,
  ): void {
    const { clock, deadlines, limits } = this.#options;
    if (this.#isStopped) {
      settle(shuttingDown());
      return;
    }
    if (isAnonymous !== this.#isAnonymous && this.#waiting.length > 0) this.#send();
    this.#isAnonymous = isAnonymous;
    const nowMs = clock.nowMs();
    const deadline = deadlines.add(nowMs + timeoutMs, () =>
      settle(timedOut("the leases may have been renewed", "unknown")),
    );
    this.#waiting.push({ leases, settle, deadline });
    this.#leases += leases.length;
    if (isUrgent || this.#leases >= limits.renewalBatchLeasesMax) {
      this.#send();
      return;
    }
    // At once where none went lately, so that a lone one does not wait.
    const delayMs = Math.max(0, this.#sentAtMs + limits.renewalsEveryMs - nowMs);
    this.#timer ??= clock.setTimeout(() => this.#send(), delayMs);
  }

  stop(): void {
    this.#isStopped = true;
    this.#options.clock.clearTimeout(this.#timer);
    for (const caller of this.#waiting) this.#settle(caller, shuttingDown());
  }

  #send(): void {
    const { clock, limits, proposals } = this.#options;
    const callers = this.#waiting;
    this.#waiting = [];
    this.#leases = 0;
    clock.clearTimeout(this.#timer);
    this.#timer = null;
    this.#sentAtMs = clock.nowMs();
    const leases = [...new Set(callers.flatMap((caller) => caller.leases))];
    const command = { op: "renew", idempotencyKey: null, leases } as const;
    const settle: Settle<CommandResult> = (end) => {
      if (end instanceof RequestError || end.kind !== "renewed") {
        for (const caller of callers) this.#settle(caller, end instanceof RequestError ? end : []);
        return;
      }
      const times = new Map(leases.map((lease, place) => [lease, end.ttlsMs[place] ?? 0]));
      for (const caller of callers) {
        const own = caller.leases.map((lease) => times.get(lease) ?? 0);
        this.#settle(caller, own);
      }
    };
    const account = this.#isAnonymous ? ANONYMOUS : NOBODY;
    proposals.propose(command, { account, timeoutMs: limits.renewalTimeoutMs }, settle);
  }

  #settle({ deadline, settle }: Renewal, end: readonly number[] | RequestError): void {
    if (this.#options.deadlines.cancel(deadline)) settle(end);
  }
}
