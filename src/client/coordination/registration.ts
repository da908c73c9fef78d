/**
 * A key that exists as long as its process runs, such as the address of a service.
 *
 * `begin` grants a lease and sets the key with it. If the process dies, the lease expires and the
 * key is deleted. If the lease expires while the process lives, as after a long pause,
 * `keepRegistered` grants another one and sets the last value again. `end` revokes the lease.
 */

import type { Calls } from "../calls/calls";
import { retryUntilAborted } from "../calls/retry-loop";
import type { Sessions } from "../calls/sessions";
import type { CallOptions, Deadline } from "../http/call";
import {
  clientError,
  contextWithoutAttempt,
  describeDenial,
  isDenial,
} from "../http/error-mapping";
import { jsonRequest } from "../http/requests";
import { anySignal } from "../http/signals";
import { txnBody } from "../keys/txn";
import { type ClientError, isClientError } from "../model/errors";
import { type Emit, failure } from "../model/events";
import { REFUSED_RETRY_MS, REOPEN_MS_MAX } from "../model/limits";
import { isTxnAnswer } from "../model/responses";
import type { NewValue, Storable } from "../model/values";
import { remainingBounds, timedOutBeforeWrite, waitForCaller } from "../order/deadlines";
import type { Lease } from "./renewed-lease";

interface RegistrationOptions {
  readonly calls: Calls;
  readonly emit: Emit;
  readonly key: string;
  readonly sessions: Sessions;
  /** Grants a lease that survives outages. */
  readonly grant: (options: CallOptions) => Promise<Lease>;
}

/** Keeps a key set until `end` is called. If its lease expires, the key is set with a new one. */
export class Registration {
  private readonly ended = new AbortController();
  private lease: Lease | null = null;
  /** The last valid `{"set":KEY,"value":…}`. It is text, as the caller may mutate the value. */
  private operation = "";
  /** Serializes writes. Settles when the most recent one has finished. */
  private lastWrite: Promise<void> = Promise.resolve();
  /** Aborted while the nodes refuse the key. */
  private refused = new AbortController();
  private lost: AbortSignal;

  /** @internal */
  constructor(private readonly parts: RegistrationOptions) {
    this.lost = anySignal(parts.calls.runtime, this.refused.signal, this.ended.signal);
  }

  /**
   * Aborted after `end`, or when the nodes refuse the key, as after the token has expired. Its
   * `reason` is a `ClientError` that names the cause. A refused registration keeps trying until
   * `end`, and has a new signal once the key is set again.
   */
  get signal(): AbortSignal {
    return this.lost;
  }

  /** @internal */
  async begin(value: unknown, options: CallOptions): Promise<this> {
    try {
      await this.put(options, this.encodeOperation(value));
    } catch (error) {
      this.ended.abort(error);
      await this.lease?.abandon();
      throw error;
    }
    // It throws only after `end`.
    this.keepRegistered().catch(() => {});
    return this;
  }

  /**
   * Updates the value of the key. Has no effect after `end`.
   *
   * @example
   * const key = `services/web/${crypto.randomUUID()}`;
   * const registration = await client.register(key, { healthy: true });
   * await registration.set({ healthy: false });
   * await registration.end();
   */
  async set<Value>(
    value: NewValue | (Value & Storable<Value>),
    options: CallOptions = {},
  ): Promise<void> {
    const checked = this.parts.calls.checkedOptions("registration.set", options);
    await this.put(checked, this.encodeOperation(value));
  }

  /**
   * Deletes the key. If the call fails, the key is deleted when its lease expires.
   *
   * @example
   * const key = `services/web/${crypto.randomUUID()}`;
   * const registration = await client.register(key, { healthy: true });
   * await registration.end(); // Deletes the key.
   */
  async end(options: CallOptions = {}): Promise<void> {
    const checked = this.parts.calls.checkedOptions("registration.end", options);
    const facts = { detail: "the registration was closed", outcome: null, retryable: false };
    this.ended.abort(clientError("aborted", contextWithoutAttempt(""), facts));
    await this.lastWrite;
    if (this.refused.signal.aborted) await this.lease?.abandon();
    else await this.lease?.end(checked);
  }

  /** Calls `end`, for `await using`. */
  [Symbol.asyncDispose](): Promise<void> {
    return this.end();
  }

  private encodeOperation(value: unknown): string {
    return txnBody({ set: this.parts.key, value });
  }

  /** Sets the key after earlier writes have finished. Without `operation`, uses the last value. */
  private async put(options: CallOptions, operation?: string): Promise<void> {
    const { calls } = this.parts;
    const deadline = calls.deadlineOf(options);
    const done = new AbortController();
    const signal = anySignal(calls.runtime, this.ended.signal, options.signal, done.signal);
    const earlier = this.lastWrite;
    const isSet = waitForCaller(calls.runtime, deadline, earlier, "an earlier call").then(() =>
      this.replaceValue({ ...deadline, signal }, operation),
    );
    // A call that gives up before its turn must not let later ones overtake the earlier ones.
    this.lastWrite = isSet.catch(() => {}).then(() => earlier);
    try {
      await isSet;
    } catch (error) {
      if (!this.ended.signal.aborted) throw error;
    } finally {
      done.abort();
    }
  }

  private async replaceValue(deadline: Deadline, operation = this.operation): Promise<void> {
    const before = this.operation;
    this.operation = operation;
    try {
      await this.setWithLease(deadline);
    } catch (error) {
      // Restore the previous value, because retries with an invalid one could never succeed.
      if (isClientError(error, "invalid_request") || isClientError(error, "too_large")) {
        this.operation = before;
      }
      throw error;
    }
  }

  private async setWithLease(deadline: Deadline): Promise<void> {
    const bounds = (): CallOptions => {
      const options = remainingBounds(this.parts.calls.runtime, deadline);
      if (options === null) throw timedOutBeforeWrite("the call");
      return options;
    };
    while (!this.ended.signal.aborted) {
      const lease = this.lease?.signal.aborted === false ? this.lease : null;
      this.lease = lease ?? (await this.parts.grant(bounds()));
      try {
        await this.send(this.lease, bounds());
        return;
      } catch (error) {
        if (!isClientError(error, "lease_not_found")) throw error;
        await this.lease.end(bounds());
      }
    }
  }

  private async send({ id: lease }: Lease, options: CallOptions): Promise<void> {
    const withLease = `{"lease":"${lease}",${this.operation.slice("{".length)}`;
    const body = `{"then":[${withLease}]}`;
    await this.parts.sessions.write((idempotencyKey) => {
      const headers = { "content-type": "application/json", "idempotency-key": idempotencyKey };
      const send = jsonRequest({ method: "POST", path: "/v1/txn", headers, body });
      return { retryPolicy: "repeatable", idempotencyKey, shape: isTxnAnswer, send };
    }, options);
  }

  private async keepRegistered(): Promise<void> {
    const { signal } = this.ended;
    const { emit, key: name } = this.parts;
    const source = "registration";
    // Every failure is retried, because an operator can restore the account's rights.
    const onFailure = (error: unknown) => {
      if (isClientError(error) && isRefusal(error)) this.refused.abort(this.lostError(error));
      emit({ source, type: "retrying", name, ...failure(error) });
      return this.refused.signal.aborted ? REFUSED_RETRY_MS : REOPEN_MS_MAX;
    };
    while (!signal.aborted) {
      if (this.refused.signal.aborted) this.resetSignal();
      emit({ source, type: "registered", name, message: "the key is set" });
      await whenAborted(this.lease?.signal);
      if (signal.aborted) return;
      emit({ source, type: "lost", name, ...failure(this.lease?.signal.reason) });
      await retryUntilAborted(this.parts.calls.runtime, signal, () => this.put({}), onFailure);
    }
  }

  private resetSignal(): void {
    this.refused = new AbortController();
    this.lost = anySignal(this.parts.calls.runtime, this.refused.signal, this.ended.signal);
  }

  private lostError(error: ClientError): ClientError {
    const cause = isDenial(error) ? describeDenial(error) : error.message;
    const detail = `the registration of ${this.parts.key} is lost: ${cause}`;
    const { endpoint, status } = error.facts;
    const facts = { detail, outcome: null, retryable: false, ...(status !== null && { status }) };
    return clientError(error.code, contextWithoutAttempt(endpoint ?? ""), facts);
  }
}

const isRefusal = (error: ClientError): boolean =>
  isDenial(error) || error.code === "invalid_request" || error.code === "too_large";

const whenAborted = (signal: AbortSignal | undefined): Promise<void> =>
  new Promise((resolve) => {
    if (signal === undefined || signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
