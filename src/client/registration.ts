/** A key that is there as long as its program runs, such as the address of a service. */
import type { CallOptions } from "./call";
import type { Calls } from "./calls";
import { type ClientError, isClientError } from "./errors";
import { causeOfDenial, fault, isDenial, readingFrom } from "./faults";
import type { Lease } from "./lease";
import { REOPEN_MS_MAX } from "./limits";
import { ask } from "./requests";
import { txnShape } from "./shapes";
import { pause } from "./surroundings";
import { txnBody } from "./txn";
import type { NewValue, Storable } from "./values";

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
  /** Why the key cannot be kept, if a node has refused it permanently. */
  private failure: ClientError | null = null;

  /** @internal */
  constructor(private readonly parts: RegistrationParts) {}

  /**
   * Aborted when the key is no longer kept: after `end`, or when the nodes refuse it permanently,
   * as after the token has expired. Its `reason` is a `ClientError` that names the cause.
   */
  get signal(): AbortSignal {
    return this.ended.signal;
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
    if (this.failure !== null) throw this.failure;
  }

  /** Deletes the key. Where that fails, it ends when the time of its lease is over. */
  async end(options: CallOptions = {}): Promise<void> {
    this.parts.calls.checkOptions("registration.end", options);
    const facts = { detail: "the registration was ended", outcome: null, retryable: false };
    this.ended.abort(fault("aborted", readingFrom(""), facts));
    await this.turn;
    if (this.failure === null) await this.lease?.end(options);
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
    const call = { repetition: "repeatable", idempotencyKey, shape: txnShape, send } as const;
    await calls.run(call, options);
  }

  private async keep(): Promise<void> {
    const { signal } = this.ended;
    for (let isSet = true; ; ) {
      if (isSet) await whenAborted(this.lease?.signal);
      else await pause(this.parts.calls.surroundings, REOPEN_MS_MAX, signal);
      if (signal.aborted) return;
      try {
        // If the renewal was denied, a new lease would only hide the cause.
        const cause: unknown = this.lease?.signal.reason?.cause;
        if (isDenial(cause)) throw cause;
        await this.put({});
        isSet = true;
      } catch (error) {
        if (isClientError(error) && isPermanent(error)) return this.fail(error);
        isSet = false;
      }
    }
  }

  private async fail(error: ClientError): Promise<void> {
    const cause = isDenial(error) ? causeOfDenial(error) : error.message;
    const detail = `the registration of ${this.parts.key} is lost: ${cause}`;
    const { endpoint, status } = error.facts;
    const facts = { detail, outcome: null, retryable: false, ...(status !== null && { status }) };
    this.failure = fault(error.code, readingFrom(endpoint ?? ""), facts);
    this.ended.abort(this.failure);
    // Stops the renewals. If the revocation is refused too, the lease expires.
    await this.lease?.end().catch(() => {});
  }
}

const isPermanent = (error: ClientError): boolean =>
  isDenial(error) || error.code === "invalid_request" || error.code === "too_large";

const whenAborted = (signal: AbortSignal | undefined): Promise<void> =>
  new Promise((resolve) => {
    if (signal === undefined || signal.aborted) resolve();
    else signal.addEventListener("abort", () => resolve(), { once: true });
  });
