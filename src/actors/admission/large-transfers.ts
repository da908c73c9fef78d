/**
 * The memory of large bodies, responses and events; see `MemoryQueue`. Two kinds pass the queue:
 *
 * - A *growing* request, whose body is larger than it first reserved, precedes the others.
 * - A *short* response, of up to a sixteenth of the budget, may exceed a full budget.
 */
import { turnsOf } from "../../base/turns";
import { type Holder, type Requester, withCleanup } from "../../model/shares";
import { MemoryQueue, type MemoryWaiter, measure, OWN_STALL_MS } from "./memory-queue";

/** The part of the budget by which short responses may exceed it. */
const OVERTAKING_SHARE = 1 / 8;
/** The multiple of its budget that a queue can use, apart from the excess of the last transfers. */
export const LARGE_BUDGETS_MAX = 2 + OVERTAKING_SHARE;

export class LargeTransfers extends MemoryQueue {
  /** The waiters that may overtake, with their expected sizes. */
  readonly #shortResponses = new Map<MemoryWaiter, number>();
  readonly #growing = new Set<MemoryWaiter>();
  /** The memory of the short responses that were admitted beyond the budget. */
  #overtakingBytes = 0;

  protected holderOf({ holder }: Requester): Holder {
    return holder;
  }

  protected override onArrived(waiter: MemoryWaiter): void {
    const { byteLength, isGrowing } = waiter;
    if (isGrowing) this.#growing.add(waiter);
    if (typeof byteLength !== "number" && this.#mayOvertake(byteLength.expected, 0)) {
      this.#shortResponses.set(waiter, byteLength.expected);
    }
  }

  protected override onLeft(waiter: MemoryWaiter): void {
    this.#shortResponses.delete(waiter);
    this.#growing.delete(waiter);
  }

  /**
   * A new response queues behind the chunks of those in progress. Otherwise responses would start
   * faster than they finish, until all of them outlast the timeouts of their clients.
   */
  protected override defer(callback: () => void): void {
    const { budget, clock } = this.options;
    (budget === "large_responses" ? turnsOf(clock) : clock).defer(callback);
  }

  /** Admits one per turn, so that heartbeats can go out in between. */
  protected admitWaiters(): void {
    if (this.#admitGrowing() || this.#admitNext() || this.#admitShortResponse()) this.admitSoon();
  }

  #admitGrowing(): boolean {
    const { memory } = this;
    const next = this.#growing
      .values()
      .find(({ holder }) => memory.makeSpaceFor(holder, OWN_STALL_MS));
    if (next !== undefined) this.grant(next);
    return next !== undefined;
  }

  #admitNext(): boolean {
    const next = this.findNext(
      ({ connection, holder }) => this.memory.heldBy(holder) + this.byConnection.heldBy(connection),
    );
    if (next === undefined) return false;
    const hasSpace = this.memory.makeSpaceFor(next.holder, OWN_STALL_MS);
    if (hasSpace) this.grant(next);
    else this.checkStallsLater();
    return hasSpace;
  }

  /**
   * Admits a short response although the budget is full. Slow readers of long responses can fill it
   * for many seconds, and are not aborted while they make progress.
   */
  #admitShortResponse(): boolean {
    let next: MemoryWaiter | undefined;
    for (const [waiter, expected] of this.#shortResponses) {
      if (!this.#mayOvertake(expected, this.#overtakingBytes)) continue;
      if (!next || this.memory.heldBy(waiter.holder) < this.memory.heldBy(next.holder))
        next = waiter;
    }
    if (next === undefined) return false;
    let bytes = measure(next.byteLength);
    this.#overtakingBytes += bytes;
    const release = withCleanup(this.reserve(bytes, next.requester), () => {
      this.#overtakingBytes -= bytes;
      bytes = 0;
    });
    this.waiters.settle(next, release);
    return true;
  }

  /** A response takes at most half of what is left, so that it never blocks much shorter ones. */
  #mayOvertake(bytes: number, overtakingBytes: number): boolean {
    return overtakingBytes + 2 * bytes <= OVERTAKING_SHARE * this.memory.capacity;
  }
}
