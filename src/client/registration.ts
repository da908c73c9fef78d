/** A key that is there as long as its program runs, such as the address of a service. */
import type { CallOptions } from "./call";
import type { Calls } from "./calls";
import { type ClientError, isClientError } from "./errors";
import { causeOfDenial, fault, isDenial, readingFrom } from "./faults";
import type { Lease } from "./lease";
import { REOPEN_MS_MAX } from "./limits";
import { ask } from "./requests";
import { isTxnAnswer } from "./responses";
import { pause } from "./surroundings";
import { txnBody } from "./txn";
import type { NewValue, Storable } from "./values";

/** How often a refused registration tries again. */
const REFUSED_RETRY_MS = 2_000;

interface RegistrationParts {
  readonly calls: Calls;
  readonly key: string;
  /** Grants a lease that no outage ends. */
  readonly grant: (options: CallOptions) => Promise<Lease>;
}

/** Keeps a key set until it is ended: where its lease has ended, it sets the key anew. */
export class Registration {
  private readonly ended = new AbortController();
  private lease: Lease | null = null;
  /** The last operation that was not refused, as JSON, because the caller may change its value. */
  private operation = "";
  /** Settles when the key was last set, or could not be: one request follows the other. */
  private turn: Promise<void> = Promise.resolve();
  /** Aborted while the nodes refuse the key. */
  private refused = new AbortController();
  private lost = AbortSignal.any([this.refused.signal, this.ended.signal]);

  /** @internal */
  constructor(private readonly parts: RegistrationParts) {}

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
      await this.put(options, this.operationOf(value));
    } catch (error) {
      this.ended.abort(error);
      await this.lease?.abandon();
      throw error;
    }
    void this.keep();
    return this;
  }

  /** Changes the value of the key, such as the health of a service; not after the end. */
  async set<Value>(
    value: NewValue | (Value & Storable<Value>),
    options: CallOptions = {},
  ): Promise<void> {
    this.parts.calls.checkOptions("registration.set", options);
    await this.put(options, this.operationOf(value));
  }

  /** Deletes the key. Where that fails, it ends when the time of its lease is over. */
  async end(options: CallOptions = {}): Promise<void> {
    this.parts.calls.checkOptions("registration.end", options);
    const facts = { detail: "the registration was ended", outcome: null, retryable: false };
    this.ended.abort(fault("aborted", readingFrom(""), facts));
    await this.turn;
    if (this.refused.signal.aborted) await this.lease?.abandon();
    else await this.lease?.end(options);
  }

  private operationOf(value: unknown): string {
    return txnBody({ set: this.parts.key, value });
  }

  /** Sets the key after the requests before; without an `operation`, to its last value. */
  private put(options: CallOptions, operation?: string): Promise<void> {
    const ends = options.signal === undefined ? [] : [options.signal];
    const signal = AbortSignal.any([this.ended.signal, ...ends]);
    const isSet = this.turn.then(async () => {
      const before = this.operation;
      this.operation = operation ?? before;
      try {
        await this.setWithLease({ ...options, signal });
      } catch (error) {
        if (this.ended.signal.aborted) return;
        // With a value that no node takes, the key could never be set again.
        if (isClientError(error, "invalid_request") || isClientError(error, "too_large")) {
          this.operation = before;
        }
        throw error;
      }
    });
    this.turn = isSet.catch(() => {});
    return isSet;
  }

  private async setWithLease(options: CallOptions): Promise<void> {
    while (!this.ended.signal.aborted) {
      const lease = this.lease?.signal.aborted === false ? this.lease : null;
      this.lease = lease ?? (await this.parts.grant(options));
      try {
        await this.send(this.lease, options);
        return;
      } catch (error) {
        if (!isClientError(error, "lease_not_found")) throw error;
        await this.lease.end(options);
      }
    }
  }

  private async send({ id: lease }: Lease, options: CallOptions): Promise<void> {
    const { calls } = this.parts;
    const idempotencyKey = calls.surroundings.drawIdempotencyKey();
    const headers = { "content-type": "application/json", "idempotency-key": idempotencyKey };
    const body = `{"then":[{"lease":"${lease}",${this.operation.slice(1)}]}`;
    const send = ask({ method: "POST", path: "/v1/txn", headers, body });
    const call = { repetition: "repeatable", idempotencyKey, shape: isTxnAnswer, send } as const;
    await calls.run(call, options);
  }

  private async keep(): Promise<void> {
    const { signal } = this.ended;
    for (let isSet = true; ; ) {
      const delayMs = this.refused.signal.aborted ? REFUSED_RETRY_MS : REOPEN_MS_MAX;
      if (isSet) await whenAborted(this.lease?.signal);
      else await pause(this.parts.calls.surroundings, delayMs, signal);
      if (signal.aborted) return;
      // Whatever the failure was, another try may help: an operator can grant rights again.
      try {
        await this.put({});
        isSet = true;
        if (this.refused.signal.aborted) this.resetSignal();
      } catch (error) {
        if (isClientError(error) && isRefusal(error)) this.refused.abort(this.lostBy(error));
        isSet = false;
      }
    }
  }

  private resetSignal(): void {
    this.refused = new AbortController();
    this.lost = AbortSignal.any([this.refused.signal, this.ended.signal]);
  }

  private lostBy(error: ClientError): ClientError {
    const cause = isDenial(error) ? causeOfDenial(error) : error.message;
    const detail = `the registration of ${this.parts.key} is lost: ${cause}`;
    const { endpoint, status } = error.facts;
    const facts = { detail, outcome: null, retryable: false, ...(status !== null && { status }) };
    return fault(error.code, readingFrom(endpoint ?? ""), facts);
  }
}

const isRefusal = (error: ClientError): boolean =>
  isDenial(error) || error.code === "invalid_request" || error.code === "too_large";

const whenAborted = (signal: AbortSignal | undefined): Promise<void> =>
  new Promise((resolve) => {
    if (signal === undefined || signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
