/**
 * Grants the memory of *transfers*: request bodies, responses and watch events on their way from or
 * to a client. Each kind has a queue with its own `Budget`, so slow large transfers never delay
 * medium ones. Connections take turns, so none waits behind the backlog of a paused one. A stalled
 * transfer is aborted if a waiter needs its memory.
 *
 *                         `LargeTransfers`            `MediumTransfers`
 *     size                above 64 KiB                above 2 KiB
 *     the next one is of  the caller that holds the   a connection that holds nothing
 *                         least
 *     others may exceed   as much again, for callers  twice as much, for connections
 *     the budget by       that hold little            that hold nothing
 *     a stall is aborted  after 2 s, or after 10 s    after 10 s
 *                         for its own caller
 */
import { type Outcome, shuttingDown } from "../../model/errors";
import {
  type BudgetName,
  type Holder,
  type Release,
  type Requester,
  THIS_NODE,
} from "../../model/shares";
import type { Deadline } from "../runtime/deadlines";
import { Budget } from "./budget";
import { FairQueue } from "./fair-queue";
import { type AdmissionParts, type Admit, type Waiter, WaitList } from "./wait-list";

/** The size of a response can change while it waits, so it is measured on admission. */
type ByteLength = number | { readonly expected: number; measure(): number };

/** The body of a request. */
export interface WaitingBody {
  /** How much of it can arrive before it is admitted. */
  readonly bufferedBytes?: number;
  /**
   * Whether it has just released a smaller reservation, because waiting with it could deadlock. It
   * then precedes new requests.
   */
  readonly isGrowing?: boolean;
  /** See `Requester.isPaced`. */
  readonly isPaced?: boolean | undefined;
}

export interface MemoryWaiter extends Waiter {
  readonly requester: Requester;
  readonly connection: Holder;
  readonly byteLength: ByteLength;
  readonly isGrowing: boolean;
}

export interface MemoryQueueOptions extends AdmissionParts {
  readonly budget: BudgetName;
  /** The default is `largeBytesMax`. */
  readonly capacity?: number;
  /** The outcome of a refused request. */
  readonly outcome: Outcome;
}

/**
 * An upload or download that stalls for this long is aborted even for a request of the same
 * account, because many clients may share one account.
 */
export const OWN_STALL_MS = 10_000;
/** How often a request that lacks memory checks whether a transfer has stalled. */
export const STALL_CHECK_MS = 250;

export const measure = (size: ByteLength): number =>
  typeof size === "number" ? size : size.measure();

export const connectionOf = ({ address, holder }: Requester): Holder => address ?? holder;

export abstract class MemoryQueue {
  readonly memory: Budget;
  /** The same amounts as in `memory`, but by connection. */
  protected readonly byConnection: Budget;
  protected readonly waiters: WaitList<MemoryWaiter>;
  /** The same waiters, in a line for each connection. */
  readonly #turns = new FairQueue<{ readonly holder: Holder; readonly waiter: MemoryWaiter }>();
  #isScheduled = false;
  #stallCheck: Deadline | null = null;

  constructor(protected readonly options: MemoryQueueOptions) {
    const { budget, clock, limits, capacity = limits.largeBytesMax, outcome } = options;
    this.memory = new Budget(budget, capacity, clock, outcome);
    this.byConnection = new Budget(budget, capacity, clock);
    this.waiters = new WaitList(options, () => this.memory.refuse());
  }

  /** Whose waiters give way together when too many wait. */
  protected abstract holderOf(requester: Requester): Holder;
  /** Admits as many waiters as one turn of the event loop may. */
  protected abstract admitWaiters(): void;

  get waiting(): number {
    return this.waiters.size;
  }

  /** Admits the request in a later turn of the event loop, or rejects it by `byMs`. */
  acquire(
    byteLength: ByteLength,
    byMs: number,
    admit: Admit,
    requester: Requester = THIS_NODE,
    { bufferedBytes = 0, isGrowing = false, isPaced = false }: WaitingBody = {},
  ): void {
    const waiter: MemoryWaiter = {
      requester,
      holder: this.holderOf(requester),
      connection: connectionOf(requester),
      byteLength,
      bufferedBytes,
      isGrowing,
      isPaced,
      admit: (result) => {
        this.#turns.delete(turn);
        this.onLeft(waiter);
        admit(result);
      },
    };
    const turn = { holder: waiter.connection, waiter };
    this.#turns.add(turn);
    this.onArrived(waiter);
    this.waiters.add(waiter, byMs);
    this.admitSoon();
  }

  /** Reserves memory without waiting. Returns null if there is none. */
  tryAcquire(byteLength: number, requester: Requester): Release | null {
    return this.memory.admits(requester.holder) ? this.reserve(byteLength, requester) : null;
  }

  /** Rejects all waiting and future requests. */
  stop(): void {
    this.waiters.stop(shuttingDown(this.options.outcome));
  }

  protected onArrived(_waiter: MemoryWaiter): void {}
  protected onLeft(_waiter: MemoryWaiter): void {}

  protected defer(callback: () => void): void {
    this.options.clock.defer(callback);
  }

  protected admitSoon(): void {
    if (this.#isScheduled || this.waiting === 0) return;
    this.#isScheduled = true;
    this.defer(() => {
      this.#isScheduled = false;
      this.admitWaiters();
    });
  }

  /** Returns the first in line whose `rank` is lowest. */
  protected findNext(rank: (waiter: MemoryWaiter) => number): MemoryWaiter | undefined {
    let next: MemoryWaiter | undefined;
    let least = Number.POSITIVE_INFINITY;
    for (const { waiter } of this.#turns.heads()) {
      const ranked = rank(waiter);
      if (ranked < least) [next, least] = [waiter, ranked];
      if (ranked === 0) break;
    }
    return next;
  }

  protected grant(waiter: MemoryWaiter): void {
    this.#turns.endTurn(waiter.connection);
    this.waiters.queue.endTurn(waiter.holder);
    this.waiters.settle(waiter, this.reserve(measure(waiter.byteLength), waiter.requester));
  }

  protected reserve(bytes: number, requester: Requester): Release {
    const hold = this.memory.take(requester.holder, bytes);
    const ofConnection = this.byConnection.take(connectionOf(requester), bytes);
    return this.memory.toRelease(hold, () => {
      if (hold.isReleased) this.byConnection.release(ofConnection);
      else this.byConnection.resize(ofConnection, hold.amount);
      this.admitSoon();
    });
  }

  protected checkStallsLater(): void {
    const { clock, deadlines } = this.options;
    this.#stallCheck ??= deadlines.add(clock.nowMs() + STALL_CHECK_MS, () => {
      this.#stallCheck = null;
      this.admitSoon();
    });
  }
}
