/**
 * Grants the *slots* of writes in flight. Usually one is free, and a write skips this queue
 * (`isOpen`). Otherwise callers take turns, and a write waits for up to 800 ms. It waits until its
 * timeout in two cases:
 *
 * - Its caller has less than a fair share of the slots.
 * - It is *paced*. Such writes alternate with the others, which could not outwait their backlog.
 */
import { type RequestError, shuttingDown } from "../../model/errors";
import {
  type Holder,
  type Holding,
  mayDisplace,
  type Release,
  type Requester,
  THIS_NODE,
} from "../../model/shares";
import { NO_ACCOUNT } from "../../model/types";
import { type AdmissionParts, type Admit, type Waiter, WaitList } from "./wait-list";

export interface SlotQueueOptions extends AdmissionParts {
  /**
   * The owner counts the slots: a request occupies one only once it is submitted, so clients that
   * send their bodies slowly cannot hold them all.
   */
  freeSlots(): number;
  /** Who holds the slots, largest first. It is slow, and called only when a wait runs out. */
  slotHolders(): readonly Holding[];
  /** The error returned when no slot is free. */
  readonly noSlot: RequestError;
}

interface SlotWaiter extends Waiter {
  /** The position in the order of arrival. */
  readonly order: number;
  /** When its caller's timeout expires. Its deadline in the list can be earlier. */
  readonly byMs: number;
}

/** How many slots each caller had at `atMs`, and the most that any of them had. */
interface SlotCounts {
  readonly atMs: number;
  readonly slots: ReadonlyMap<Holder, number>;
  readonly most: number;
}

/** How long a count of the slots' holders is reused. */
const SLOT_COUNTS_TTL_MS = 100;

const releaseNothing: Release = () => {};

export class SlotQueue {
  readonly #options: SlotQueueOptions;
  readonly #plain: WaitList<SlotWaiter>;
  readonly #paced: WaitList<SlotWaiter>;
  #isTurnOfPaced = false;
  /** The plain waiters whose wait has run out. They take part in one more admission. */
  readonly #overdue = new Set<SlotWaiter>();
  #slotCounts: SlotCounts | null = null;
  #arrivals = 0;
  #isScheduled = false;

  constructor(options: SlotQueueOptions) {
    this.#options = options;
    this.#plain = new WaitList(options, () => options.noSlot);
    this.#paced = new WaitList(options, () => options.noSlot);
  }

  get waiting(): number {
    return this.#plain.size + this.#paced.size;
  }

  /** Whether a request may skip `acquire`: a slot is free and it overtakes no other. */
  get isOpen(): boolean {
    return this.waiting === 0 && !this.#plain.isStopped && this.#options.freeSlots() > 0;
  }

  /** Admits the request in a later turn of the event loop, or rejects it by `byMs`. */
  acquire(
    byMs: number,
    admit: Admit,
    { holder, isPaced = false }: Pick<Requester, "holder" | "isPaced"> = THIS_NODE,
  ): void {
    const waiter = { holder, order: this.#arrivals++, bufferedBytes: 0, isPaced, admit, byMs };
    if (isPaced) this.#paced.add(waiter, byMs);
    else this.#plain.add(waiter, this.#nextDueMs(waiter), () => this.#onDeadline(waiter));
    this.admitSoon();
  }

  /**
   * Call this when a slot becomes free. Admission happens in the next turn of the event loop, so
   * that the requests admitted in this turn have taken their slots by then.
   */
  admitSoon(): void {
    if (this.#isScheduled || this.waiting === 0) return;
    this.#isScheduled = true;
    this.#options.clock.defer(() => {
      this.#isScheduled = false;
      this.#admitWaiters();
      for (const waiter of this.#overdue) this.#extendOrReject(waiter);
    });
  }

  /** Rejects all waiting and future requests. */
  stop(): void {
    const reason = shuttingDown(this.#options.noSlot.facts.outcome);
    for (const list of [this.#plain, this.#paced]) list.stop(reason);
  }

  #admitWaiters(): void {
    const free = this.#options.freeSlots();
    let admitted = 0;
    for (; admitted < free; admitted++) {
      this.#isTurnOfPaced =
        this.#paced.size > 0 && (this.#plain.size === 0 || !this.#isTurnOfPaced);
      const list = this.#isTurnOfPaced ? this.#paced : this.#plain;
      const waiter = nextIn(list);
      if (waiter === undefined) break;
      list.settle(waiter, releaseNothing);
    }
    // An admitted request may never take its slot, for example if its client has disconnected.
    if (admitted > 0) this.admitSoon();
  }

  #nextDueMs({ byMs }: SlotWaiter): number {
    const { clock, limits } = this.#options;
    return Math.min(clock.nowMs() + limits.admissionWaitMsMax, byMs);
  }

  /**
   * Rejects a request whose timeout has expired. After only `admissionWaitMsMax`, the decision is
   * left to `#extendOrReject`, which runs once the free slots are assigned. A commit may just have
   * freed all slots, and then no caller would appear to be below its share.
   */
  #onDeadline(waiter: SlotWaiter): void {
    if (this.#options.clock.nowMs() < waiter.byMs) {
      this.#overdue.add(waiter);
      this.admitSoon();
    } else this.#plain.reject(waiter);
  }

  /** A caller that is below its share of the slots may wait for as long as its timeout allows. */
  #extendOrReject(waiter: SlotWaiter): void {
    this.#overdue.delete(waiter);
    if (!this.#plain.has(waiter)) return;
    if (this.#isBelowShare(waiter.holder)) {
      this.#plain.postpone(waiter, this.#nextDueMs(waiter), () => this.#onDeadline(waiter));
    } else this.#plain.reject(waiter);
  }

  #isBelowShare(holder: Holder): boolean {
    if (holder === NO_ACCOUNT) return false;
    const { most, slots } = this.#countSlots();
    const heldOrAwaited = (slots.get(holder) ?? 0) + this.#plain.queue.countOf(holder);
    return mayDisplace(heldOrAwaited, 1, most);
  }

  #countSlots(): SlotCounts {
    const nowMs = this.#options.clock.nowMs();
    const cached = this.#slotCounts;
    if (cached !== null && nowMs - cached.atMs < SLOT_COUNTS_TTL_MS) return cached;
    const holders = this.#options.slotHolders();
    const slots = new Map(holders.map((one) => [one.holder, one.amount]));
    // `NO_ACCOUNT` stands for any number of callers.
    const most = holders.find((one) => one.holder !== NO_ACCOUNT)?.amount ?? 0;
    this.#slotCounts = { atMs: nowMs, slots, most };
    return this.#slotCounts;
  }
}

/**
 * Returns the oldest request of the caller whose turn it is. An even older write that a peer has
 * forwarded without an account goes first: those come from any number of callers, so one turn for
 * all of them would be too little.
 */
function nextIn({ queue }: WaitList<SlotWaiter>): SlotWaiter | undefined {
  const [inTurn] = queue.heads();
  if (inTurn === undefined) return undefined;
  const forwarded = queue.headOf(NO_ACCOUNT);
  if (forwarded !== undefined && forwarded.order < inTurn.order) return forwarded;
  queue.endTurn(inTurn.holder);
  return inTurn;
}
