/**
 * Chooses the idempotency key of each write, by which the cluster recognizes a retry.
 *
 * A client starts with random keys, whose results the cluster retains for ten minutes each. After
 * 16 writes, it opens a session in the background (`model/session.ts`). A session has numbered
 * slots, and each carries one write at a time. The cluster retains only the last result of a slot,
 * so the cost is constant. The key then consists of the session, the slot and a sequence number:
 *
 *     write A starts      slot 0, sequence 1
 *     write B starts      slot 1, sequence 1, because slot 0 is in use
 *     write A succeeds    slot 0 is free
 *     write C starts      slot 0, sequence 2, whose result replaces that of A
 *
 * If no slot is free or the session has expired, a write uses a random key again.
 */
import { SESSION_IDLE_MS_MIN } from "../../model/limits";
import { formatSessionKey } from "../../model/session";
import type { Call, CallOptions } from "../http/call";
import { jsonRequest } from "../http/requests";
import { BalsaError, type ClientError, isClientError } from "../model/errors";
import { isSessionAnswer } from "../model/responses";
import type { Calls } from "./calls";
import { Repeats } from "./repeats";

/** When a client opens and leaves sessions. */
export interface SessionTuning {
  /** A program that writes less often than this never opens a session. */
  readonly writesBeforeOpening: number;
  /** A session that has been idle this long gets no new writes, because it may expire soon. */
  readonly idleMsMax: number;
  /** Limits the slots that are used in each session. */
  readonly slotsMax: number;
}

const DEFAULT_TUNING: SessionTuning = {
  writesBeforeOpening: 16,
  // The remaining ten minutes are the retention that every key is promised.
  idleMsMax: SESSION_IDLE_MS_MIN - 10 * 60_000,
  slotsMax: Number.POSITIVE_INFINITY,
};

/** It is short, because a pending request keeps a finished program from exiting. */
const OPEN_TIMEOUT_MS = 3_000;

/** Builds the call that sends a write with the given idempotency key. */
export type KeyedCall<Data> = (idempotencyKey: string) => Call<Data>;

/** A reading of both clocks. The monotonic one can stop while the machine sleeps. */
interface Instant {
  readonly nowMs: number;
  readonly wallMs: number;
}

interface Session {
  readonly id: string;
  readonly slotCount: number;
  /** Slots that were used before and carry no write now. */
  readonly freeSlots: Slot[];
  /** Slots from this index on have never been used. */
  nextIndex: number;
  /** How many slots are never used again; see `releaseAfterFailure`. */
  retiredCount: number;
  /** When a request was sent that the cluster counted as a use of the session. */
  usedAt: Instant;
}

interface Slot {
  readonly session: Session;
  readonly index: number;
  /** The sequence number of its last write. */
  sequence: number;
}

export class Sessions {
  readonly tuning: SessionTuning = { ...DEFAULT_TUNING };
  /** Recognizes the calls that repeat a write with an unknown outcome. */
  readonly repeats: Repeats;
  /** There are several if one has too few slots for the concurrent writes. */
  private readonly sessions = new Set<Session>();
  /** Successful writes with a random key since a session was last opened. */
  private randomKeyWrites = 0;

  constructor(private readonly calls: Calls) {
    this.repeats = new Repeats(calls.runtime);
  }

  /** Whether the next write probably gets the key of a session. */
  get hasFreeSlot(): boolean {
    return [...this.sessions].some(hasFreeSlot);
  }

  /**
   * Runs a write exactly once, with the caller's idempotency key if there is one. A transaction
   * that only reads usually bypasses the log, so it does not keep its session alive.
   */
  async write<Data>(
    keyedCall: KeyedCall<Data>,
    options: CallOptions & { readonly idempotencyKey?: string | undefined },
    isReadOnly = false,
  ): Promise<Data> {
    const { calls } = this;
    const ownKey = options.idempotencyKey ?? null;
    if (ownKey !== null) return (await calls.run(keyedCall(ownKey), options)).data;
    const startedAt = this.now();
    const slot = this.takeSlot(startedAt);
    if (slot === null) return this.writeWithRandomKey(keyedCall, options);
    const { index, session } = slot;
    const key = formatSessionKey({ session: session.id, slot: index, sequence: ++slot.sequence });
    try {
      const { data } = await calls.run(keyedCall(key), options);
      if (!isReadOnly) session.usedAt = startedAt;
      session.freeSlots.push(slot);
      return data;
    } catch (error) {
      this.repeats.recordFailure(error);
      if (!isClientError(error, "session_expired")) throw this.releaseAfterFailure(slot, error);
      this.sessions.delete(session);
      // A call reports this code only if no earlier attempt may have been applied: see
      // `RetryState.finalError`. The key is this call's own, so the write has not happened.
      const elapsedMs = calls.runtime.nowMs() - startedAt.nowMs;
      const timeoutMs = (options.timeoutMs ?? calls.limits.timeoutMs) - elapsedMs;
      if (timeoutMs < 1) throw error;
      return this.writeWithRandomKey(keyedCall, { ...options, timeoutMs });
    }
  }

  private async writeWithRandomKey<Data>(
    keyedCall: KeyedCall<Data>,
    options: CallOptions,
  ): Promise<Data> {
    const { calls } = this;
    try {
      const { data } = await calls.run(keyedCall(calls.runtime.drawIdempotencyKey()), options);
      this.countRandomKey();
      return data;
    } catch (error) {
      this.repeats.recordFailure(error);
      // The cluster retains the key of a failed condition too.
      if (isClientError(error, "precondition_failed")) this.countRandomKey();
      throw error;
    }
  }

  /** Prefers the most recently freed slot, so that the cluster stores few results. */
  private takeSlot(now: Instant): Slot | null {
    for (const session of this.sessions) {
      if (!this.isFresh(session, now)) this.sessions.delete(session);
      else if (hasFreeSlot(session)) {
        return session.freeSlots.pop() ?? { session, index: session.nextIndex++, sequence: 0 };
      }
    }
    return null;
  }

  private isFresh({ usedAt }: Session, now: Instant): boolean {
    return Math.max(now.nowMs - usedAt.nowMs, now.wallMs - usedAt.wallMs) < this.tuning.idleMsMax;
  }

  /**
   * Retires or frees the slot of a failed write, and returns the error to throw.
   *
   * The caller may retry with the key in the error. The slot's next write would invalidate that
   * key, so the slot is retired. Final refusals, such as failed conditions, are too common for
   * that. They free the slot, and their error gets a new random key.
   */
  private releaseAfterFailure(slot: Slot, error: unknown): unknown {
    const { session } = slot;
    const isFinalRefusal =
      isClientError(error) && error.facts.outcome === "not_applied" && !error.facts.retryable;
    if (!isFinalRefusal) {
      if (++session.retiredCount === session.slotCount) this.sessions.delete(session);
      return error;
    }
    session.freeSlots.push(slot);
    if (error.facts.idempotencyKey === undefined) return error;
    const idempotencyKey = this.calls.runtime.drawIdempotencyKey();
    return new BalsaError(error.code, { ...error.facts, idempotencyKey }) as ClientError;
  }

  /** Counts a write with a random key, and opens a session once there have been enough. */
  private countRandomKey(): void {
    // An edge runtime can stop a request before it has opened a session or released its slots.
    if (this.calls.runtime.isRequestScoped) return;
    // The write may have begun before the newest session was opened.
    const newest = [...this.sessions].at(-1);
    const hasUnusedSlots = newest !== undefined && newest.nextIndex < newest.slotCount;
    if (hasUnusedSlots) return;
    if (++this.randomKeyWrites < this.tuning.writesBeforeOpening) return;
    // A failure is harmless, because random keys are just as safe.
    this.calls.supportOf().sessions.tryInBackground(() => this.open());
  }

  private async open(): Promise<void> {
    const { calls, tuning } = this;
    const usedAt = this.now();
    const send = jsonRequest({ method: "POST", path: "/v1/sessions" });
    const call = { retryPolicy: "once", isLong: true, shape: isSessionAnswer, send } as const;
    // A fork keeps a failure here from moving other calls to another endpoint.
    const { data } = await calls.fork().run(call, { timeoutMs: OPEN_TIMEOUT_MS });
    const slotCount = Math.min(data.slots, tuning.slotsMax);
    const slots = { slotCount, freeSlots: [], nextIndex: 0, retiredCount: 0 };
    this.sessions.add({ id: data.session, usedAt, ...slots });
    this.randomKeyWrites = 0;
  }

  private now(): Instant {
    const { runtime } = this.calls;
    return { nowMs: runtime.nowMs(), wallMs: runtime.wallMs() };
  }
}

const hasFreeSlot = ({ freeSlots, nextIndex, slotCount }: Session): boolean =>
  freeSlots.length > 0 || nextIndex < slotCount;
