/**
 * Requests that wait while the node is at capacity (backpressure). Clients that are rejected at
 * once retry at once, and thousands of them would keep a node busy with rejections alone.
 *
 * A list limits the number of its waiters and what they have buffered. When it is full, the newest
 * waiter of the longest line gives way to a shorter line. Its owner decides who is admitted next.
 */
import type { RequestError } from "../../model/errors";
import {
  ADMISSION_WAIT_MS_MAX,
  ADMISSION_WAITERS_MAX,
  LARGE_BYTES_MAX,
  SMALL_BODY_BYTES_MAX,
  UNCOUNTED_BYTES_MAX,
} from "../../model/limits";
import type { Holder, Release } from "../../model/shares";
import type { Clock } from "../runtime/clock";
import type { Deadline, Deadlines } from "../runtime/deadlines";
import { FairQueue } from "./fair-queue";

export interface AdmissionLimits {
  /** Requests that may wait in one list. Further ones are rejected at once. */
  readonly admissionWaitersMax: number;
  /** The memory for the parts of bodies that have arrived while their requests wait. */
  readonly waitingBytesMax: number;
  /** How long a request waits for a slot. It waits for memory until its caller's deadline. */
  readonly admissionWaitMsMax: number;
  /** Requests and responses above this size reserve memory. */
  readonly uncountedBytesMax: number;
  /** Requests and responses above this size are large. */
  readonly smallBytesMax: number;
  /** The size of each budget for requests and responses. */
  readonly largeBytesMax: number;
}

export const defaultAdmissionLimits: AdmissionLimits = {
  admissionWaitersMax: ADMISSION_WAITERS_MAX,
  waitingBytesMax: 1024 * 1024 * 1024,
  admissionWaitMsMax: ADMISSION_WAIT_MS_MAX,
  uncountedBytesMax: UNCOUNTED_BYTES_MAX,
  smallBytesMax: SMALL_BODY_BYTES_MAX,
  largeBytesMax: LARGE_BYTES_MAX,
};

export interface AdmissionParts {
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  readonly limits: AdmissionLimits;
  /** What the lists that share `waitingBytesMax` have buffered. */
  readonly buffered?: { bytes: number };
}

/** Called once, when the request is admitted or rejected. */
export type Admit = (result: Release | RequestError) => void;

export interface Waiter {
  /** Its line in the queue. */
  readonly holder: Holder;
  /** How much of its body can arrive before it is admitted. */
  readonly bufferedBytes: number;
  /** A paced request is limited only by its memory; see `Requester.isPaced`. */
  readonly isPaced: boolean;
  readonly admit: Admit;
}

/** The memory of a waiting request, without its body. */
export const WAITER_BYTES = 2048;
/** Each list keeps this part of `waitingBytesMax`, so that a flood in another refuses nothing. */
export const OWN_WAITING_SHARE = 1 / 4;

const bytesOf = ({ bufferedBytes, isPaced }: Waiter): number =>
  isPaced ? bufferedBytes + WAITER_BYTES : bufferedBytes;

export class WaitList<Item extends Waiter> {
  readonly queue = new FairQueue<Item>();
  readonly #parts: AdmissionParts;
  readonly #deadlines = new Map<Item, Deadline>();
  readonly #shared: { bytes: number };
  #bufferedBytes = 0;
  #stopReason: RequestError | null = null;

  /** `refusal` returns the error for a request that is not admitted. */
  constructor(
    parts: AdmissionParts,
    private readonly refusal: () => RequestError,
  ) {
    this.#parts = parts;
    this.#shared = parts.buffered ?? { bytes: 0 };
  }

  get size(): number {
    return this.queue.size;
  }

  get isStopped(): boolean {
    return this.#stopReason !== null;
  }

  has(waiter: Item): boolean {
    return this.#deadlines.has(waiter);
  }

  /** Adds a waiter, or rejects it at once. `onDue` must settle it, or call `postpone`. */
  add(waiter: Item, dueMs: number, onDue = () => this.reject(waiter)): void {
    const { queue } = this;
    const bytes = bytesOf(waiter);
    const isBufferFull = bytes > 0 && this.#bufferedBytes >= this.#bufferedBytesMax;
    const hasTooMany = !waiter.isPaced && queue.size >= this.#parts.limits.admissionWaitersMax;
    const isFull = isBufferFull || hasTooMany;
    let displaced = isFull ? queue.findDisplaced(waiter.holder) : undefined;
    if (this.#stopReason !== null || (isFull && displaced === undefined)) {
      waiter.admit(this.#stopReason ?? this.refusal());
      return;
    }
    queue.add(waiter);
    this.#count(bytes);
    this.postpone(waiter, dueMs, onDue);
    // One displaced waiter may have buffered much less than this one.
    while (displaced !== undefined) {
      this.reject(displaced);
      const lacksBuffer = isBufferFull && this.#bufferedBytes - bytes >= this.#bufferedBytesMax;
      displaced = lacksBuffer ? queue.findDisplaced(waiter.holder) : undefined;
    }
  }

  /** Sets the deadline of a waiter whose earlier one has passed. */
  postpone(waiter: Item, dueMs: number, onDue: () => void): void {
    this.#deadlines.set(waiter, this.#parts.deadlines.add(dueMs, onDue));
  }

  settle(waiter: Item, result: Release | RequestError): void {
    const deadline = this.#deadlines.get(waiter);
    if (deadline === undefined) return;
    this.#deadlines.delete(waiter);
    this.#parts.deadlines.cancel(deadline);
    this.queue.delete(waiter);
    this.#count(-bytesOf(waiter));
    waiter.admit(result);
  }

  reject(waiter: Item): void {
    this.settle(waiter, this.#stopReason ?? this.refusal());
  }

  /** Rejects all waiting and future requests. */
  stop(reason: RequestError): void {
    this.#stopReason = reason;
    for (const waiter of this.queue.toArray()) this.reject(waiter);
  }

  get #bufferedBytesMax(): number {
    const { waitingBytesMax } = this.#parts.limits;
    const ofOthers = this.#shared.bytes - this.#bufferedBytes;
    return Math.max(waitingBytesMax - ofOthers, OWN_WAITING_SHARE * waitingBytesMax);
  }

  #count(bytes: number): void {
    this.#bufferedBytes += bytes;
    this.#shared.bytes += bytes;
  }
}
