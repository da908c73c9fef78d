/**
 * Shares one limited resource of a node, such as its watches or the memory for large requests,
 * among *holders*: accounts or client addresses. One holder may use all of it while no other needs
 * it. For example, A has all 100 watches of a budget. When B opens one, A's newest is *displaced*,
 * which aborts it. B can continue until both have 50 (`model/shares.ts`).
 *
 * What happens in a full budget depends on the use:
 *
 *     use                       method                 what is displaced
 *     a watch or a stream       claim                  the newest of the largest holder, at once
 *     a *transfer* of a body    makeSpaceFor and take  only one whose client has stalled, because
 *     to or from a client                              the others finish by themselves
 *     memory already allocated  force                  as for `claim`, but possibly the new hold
 */
import { assert } from "../../base/assert";
import type { Outcome, RequestError } from "../../model/errors";
import {
  type Abort,
  type BudgetName,
  type BudgetUsage,
  budgetExhausted,
  fitsShare,
  type Holder,
  mayDisplace,
  type Release,
  shareExceeded,
} from "../../model/shares";
import type { Clock } from "../runtime/clock";

/** A transfer has stalled if its client has sent or read nothing for this long. */
export const STALL_MS = 2_000;
/** How long a refusal or a displacement is reported. */
export const SHORTAGE_REPORT_MS = 10_000;

/** What one request holds. */
export interface Hold {
  readonly list: HoldList;
  amount: number;
  abort: Abort | null;
  /** When the client last made progress, or Infinity while the node itself is working. */
  progressMs: number;
  isReleased: boolean;
  older: Hold | null;
  newer: Hold | null;
}

/** All holds of one holder, as a linked list, and their total amount. */
interface HoldList {
  readonly holder: Holder;
  amount: number;
  newest: Hold | null;
}

/** One such amount would make the sum NaN for good, which turns the limit off. */
function assertFinite(amount: number): void {
  assert(Number.isFinite(amount), "an amount in a budget is finite");
}

export class Budget {
  used = 0;
  readonly #lists = new Map<Holder, HoldList>();
  /** No holder has more, so most refusals need no search for the largest one. */
  #amountMax = 0;
  #shortageMs = Number.NEGATIVE_INFINITY;
  /** The amount of the latest claim, or 0 in a budget for transfers. */
  #lastClaimAmount = 0;
  /** Shared, because capturing a stack trace per refusal is expensive. */
  #refusal: RequestError | null = null;

  constructor(
    readonly name: BudgetName,
    readonly capacity: number,
    private readonly clock: Pick<Clock, "nowMs">,
    /** The outcome of a refused request. */
    private readonly outcome: Outcome = null,
  ) {}

  heldBy(holder: Holder): number {
    return this.#lists.get(holder)?.amount ?? 0;
  }

  /** Takes a part of the budget, and displaces the newest holds of larger holders if it must. */
  claim(holder: Holder, amount: number, abort: Abort): Hold | RequestError {
    assertFinite(amount);
    this.#lastClaimAmount = amount;
    while (this.used > 0 && this.used + amount > this.capacity) {
      const held = this.heldBy(holder);
      if (!mayDisplace(held, amount, this.#amountMax)) return this.refuse();
      const largest = this.#findLargest();
      if (!largest?.newest || !mayDisplace(held, amount, largest.amount)) return this.refuse();
      this.#displace(largest.newest);
    }
    return this.take(holder, amount, abort);
  }

  /**
   * Whether a transfer may start. The last one may overdraw the budget, so that any size is
   * admitted eventually. So that one holder cannot block the others, they share a reserve, which is
   * as large as the budget.
   */
  admits(holder: Holder): boolean {
    const { capacity, used } = this;
    if (used < capacity) return true;
    // Count the largest holder as filling the capacity, and the others as using the reserve.
    const ofOthers = used - (this.#findLargest()?.amount ?? 0);
    const held = this.heldBy(holder);
    return fitsShare({ capacity, reserve: capacity, used: capacity + ofOthers, held, wanted: 1 });
  }

  /**
   * Like `admits`, but first aborts stalled transfers if that is needed: those of larger holders
   * after `otherStallMs`, and then the holder's own after `ownStallMs`.
   */
  makeSpaceFor(
    holder: Holder,
    ownStallMs = Number.POSITIVE_INFINITY,
    otherStallMs = STALL_MS,
  ): boolean {
    while (!this.admits(holder)) {
      const stalled =
        this.#findStalled(
          ({ amount }) => mayDisplace(this.heldBy(holder), 1, amount),
          otherStallMs,
        ) ?? this.#findStalled((list) => list.holder === holder, ownStallMs);
      if (stalled === null) return false;
      this.#displace(stalled);
    }
    return true;
  }

  /** Records a hold, even if the budget is exhausted. */
  take(holder: Holder, amount: number, abort: Abort | null = null): Hold {
    assertFinite(amount);
    const list = this.#lists.getOrInsert(holder, { holder, amount: 0, newest: null });
    const hold: Hold = {
      list,
      amount: 0,
      abort,
      progressMs: Number.POSITIVE_INFINITY,
      isReleased: false,
      older: list.newest,
      newer: null,
    };
    if (hold.older !== null) hold.older.newer = hold;
    list.newest = hold;
    this.resize(hold, amount);
    return hold;
  }

  resize(hold: Hold, amount: number): void {
    assertFinite(amount);
    if (hold.isReleased) return;
    this.used += amount - hold.amount;
    hold.list.amount += amount - hold.amount;
    hold.amount = amount;
    this.#amountMax = Math.max(this.#amountMax, hold.list.amount);
  }

  /** A second call does nothing. */
  release(hold: Hold): void {
    if (hold.isReleased) return;
    this.resize(hold, 0);
    const { list, newer, older } = hold;
    if (older !== null) older.newer = newer;
    if (newer !== null) newer.older = older;
    else list.newest = older;
    if (list.newest === null) this.#lists.delete(list.holder);
    hold.isReleased = true;
    hold.abort = hold.older = hold.newer = null;
  }

  /** Returns the hold in the form that front ends use. `onReleased` runs at each release. */
  toRelease(hold: Hold, onReleased?: () => void): Release {
    const release = () => {
      this.release(hold);
      onReleased?.();
    };
    release.awaitClient = (abort: Abort | null) => {
      hold.abort = abort;
      hold.progressMs = abort === null ? Number.POSITIVE_INFINITY : this.clock.nowMs();
    };
    release.shrink = (bytes: number) => {
      if (bytes >= hold.amount) return;
      this.resize(hold, bytes);
      onReleased?.();
    };
    return release;
  }

  /** For holds that grow: aborts stalled ones, the largest holder's first, down to `usedMax`. */
  abortStalled(usedMax: number): void {
    while (this.used > usedMax) {
      const stalled = this.#findStalled(() => true);
      if (stalled === null) return;
      this.#displace(stalled);
    }
  }

  /** For memory that is allocated already: displaces the largest holder to make space for it. */
  force(holder: Holder, amount: number, abort: Abort): Hold {
    const hold = this.take(holder, amount, abort);
    while (!hold.isReleased && this.used - hold.amount >= this.capacity) {
      const newest = this.#findLargest()?.newest;
      if (!newest) break;
      this.#displace(newest);
    }
    return hold;
  }

  /** Returns the error for a request that gets no part of this budget, and records the shortage. */
  refuse(): RequestError {
    this.#shortageMs = this.clock.nowMs();
    this.#refusal ??= budgetExhausted(this.name, this.capacity, this.outcome);
    return this.#refusal;
  }

  usage(): BudgetUsage {
    const { capacity, name, used } = this;
    const holders = Array.from(this.#lists.values(), ({ amount, holder }) => ({
      holder,
      amount,
    }));
    holders.sort((a, b) => b.amount - a.amount);
    const wasShort = this.clock.nowMs() - this.#shortageMs < SHORTAGE_REPORT_MS;
    const isFull = this.#lastClaimAmount > 0 && used + this.#lastClaimAmount > capacity;
    const isBlocked = used >= capacity && this.#findStalled(() => true) !== null;
    return {
      name,
      capacity,
      used,
      holders,
      isShort: used > 0 && (wasShort || isFull || isBlocked),
    };
  }

  #displace(hold: Hold): void {
    const { abort } = hold;
    this.#shortageMs = this.clock.nowMs();
    this.release(hold);
    abort?.(shareExceeded(this.name, this.outcome));
  }

  #findLargest(): HoldList | null {
    let largest: HoldList | null = null;
    for (const list of this.#lists.values()) {
      if (list.amount > (largest?.amount ?? 0)) largest = list;
    }
    this.#amountMax = largest?.amount ?? 0;
    return largest;
  }

  /** Returns a stalled hold of the largest eligible holder that has one. */
  #findStalled(isEligible: (list: HoldList) => boolean, forMs = STALL_MS): Hold | null {
    const stalledMs = this.clock.nowMs() - forMs;
    let found: Hold | null = null;
    for (const list of this.#lists.values()) {
      if (list.amount <= (found?.list.amount ?? 0) || !isEligible(list)) continue;
      let hold = list.newest;
      while (hold !== null && hold.progressMs > stalledMs) hold = hold.older;
      found = hold ?? found;
    }
    return found;
  }
}
