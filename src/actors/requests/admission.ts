/**
 * Admission control by count and bytes. A request needs a free slot, and a large one also needs a
 * share of a memory budget. Requests wait for these in arrival order, because clients that are
 * rejected at once retry at once, and thousands of them keep a node busy with rejections alone.
 */
import { overloaded, type RequestError, shuttingDown } from "../../model/errors";
import {
  ADMISSION_WAIT_MS_MAX,
  ADMISSION_WAITERS_MAX,
  LARGE_BYTES_MAX,
  SMALL_BODY_BYTES_MAX,
} from "../../model/limits";
import type { Clock } from "../runtime/clock";
import type { Deadline, Deadlines } from "../runtime/deadlines";

export interface AdmissionLimits {
  /** Requests that may wait for admission. Further ones are rejected at once. */
  readonly admissionWaitersMax: number;
  /** How long a small request waits for a slot. A large one waits until its caller's deadline. */
  readonly admissionWaitMsMax: number;
  /** Requests and responses above this size are large. */
  readonly smallBytesMax: number;
  /** The memory budget for large writes, and separately for large responses not yet sent. */
  readonly largeBytesMax: number;
}

export const defaultAdmissionLimits: AdmissionLimits = {
  admissionWaitersMax: ADMISSION_WAITERS_MAX,
  admissionWaitMsMax: ADMISSION_WAIT_MS_MAX,
  smallBytesMax: SMALL_BODY_BYTES_MAX,
  largeBytesMax: LARGE_BYTES_MAX,
};

/** Returns a request's bytes to the budget. A second call does nothing. */
export type Release = () => void;

/** Called once, when the request is admitted or rejected. */
type Admit = (result: Release | RequestError) => void;

/** A function is called on admission, for a large response whose size can change while it waits. */
type ByteLength = number | (() => number);

interface Waiter {
  readonly byteLength: ByteLength;
  readonly admit: Admit;
  readonly deadline: Deadline;
}

export interface AdmissionOptions {
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  readonly limits: AdmissionLimits;
  /**
   * The owner counts the slots: a request occupies one only once it is submitted, so clients that
   * send their bodies slowly cannot hold them all.
   */
  freeSlots(): number;
  /** The error returned when no slot is free. */
  readonly noSlot: RequestError;
  /** Explains the rejection when memory is short. */
  readonly noMemoryDetail: string;
}

const releaseNothing: Release = () => {};

export class Admission {
  readonly #options: AdmissionOptions;
  /** Small requests wait apart from large ones, so that a lack of memory never delays them. */
  readonly #small = new Set<Waiter>();
  readonly #large = new Set<Waiter>();
  readonly #noMemory: RequestError;
  #bytesInUse = 0;
  #isScheduled = false;
  #stopReason: RequestError | null = null;

  constructor(options: AdmissionOptions) {
    this.#options = options;
    this.#noMemory = overloaded(options.noMemoryDetail, options.noSlot.facts.outcome);
  }

  /** The number of requests that wait for admission. */
  get waiting(): number {
    return this.#small.size + this.#large.size;
  }

  /** Whether a small request may skip `acquire`: a slot is free and it overtakes no other. */
  get isOpen(): boolean {
    return this.#small.size === 0 && this.#stopReason === null && this.#options.freeSlots() > 0;
  }

  /** Admits the request in a later turn of the event loop, or rejects it by `byMs`. */
  acquire(byteLength: ByteLength, byMs: number, admit: Admit): void {
    const { clock, deadlines, limits } = this.#options;
    const isSmall = typeof byteLength === "number" && byteLength <= limits.smallBytesMax;
    const queue = isSmall ? this.#small : this.#large;
    if (this.#stopReason !== null || queue.size >= limits.admissionWaitersMax) {
      admit(this.#rejectionFor(queue));
      return;
    }
    const dueMs = isSmall ? Math.min(clock.nowMs() + limits.admissionWaitMsMax, byMs) : byMs;
    const deadline = deadlines.add(dueMs, () => this.#reject(queue, waiter));
    const waiter: Waiter = { byteLength, admit, deadline };
    queue.add(waiter);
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
    });
  }

  /** Rejects all waiting and future requests. */
  stop(): void {
    this.#stopReason = shuttingDown(this.#noMemory.facts.outcome);
    for (const queue of [this.#small, this.#large]) {
      for (const waiter of queue) this.#reject(queue, waiter);
    }
  }

  /** Admits one large request per turn, so that heartbeats can go out between large ones. */
  #admitWaiters(): void {
    const free = this.#options.freeSlots();
    let admitted = 0;
    const [large] = this.#large;
    if (large && free > 0 && this.#hasMemory) {
      admitted += 1;
      this.#settle(this.#large, large, this.#reserve(large.byteLength));
    }
    for (const waiter of this.#small) {
      if (admitted >= free) break;
      admitted += 1;
      this.#settle(this.#small, waiter, releaseNothing);
    }
    // An admitted request may never take its slot, for example if its client has disconnected.
    if (admitted > 0) this.admitSoon();
  }

  /** The last request may overdraw the budget, so a request of any size is admitted eventually. */
  get #hasMemory(): boolean {
    return this.#bytesInUse < this.#options.limits.largeBytesMax;
  }

  #reserve(byteLength: ByteLength): Release {
    let bytes = typeof byteLength === "number" ? byteLength : byteLength();
    this.#bytesInUse += bytes;
    return () => {
      this.#bytesInUse -= bytes;
      bytes = 0;
      this.admitSoon();
    };
  }

  #rejectionFor(queue: ReadonlySet<Waiter>): RequestError {
    const lacksMemory = queue === this.#large && this.#options.freeSlots() > 0;
    return this.#stopReason ?? (lacksMemory ? this.#noMemory : this.#options.noSlot);
  }

  #reject(queue: Set<Waiter>, waiter: Waiter): void {
    this.#settle(queue, waiter, this.#rejectionFor(queue));
  }

  #settle(queue: Set<Waiter>, waiter: Waiter, result: Release | RequestError): void {
    queue.delete(waiter);
    this.#options.deadlines.cancel(waiter.deadline);
    waiter.admit(result);
  }
}
