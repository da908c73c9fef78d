/** Leases: a key that is set with one is deleted when the lease ends. */

import type { CallOptions, Repetition } from "./call";
import type { Calls } from "./calls";
import type { Shape } from "./checks";
import { isClientError } from "./errors";
import { fault, readingFrom, refused } from "./faults";
import { LEASES_RENEWED_MAX, RENEWALS_GATHERED_MS, TIMEOUT_MS_DEFAULT } from "./limits";
import { type ApiRequest, ask } from "./requests";
import type { LeaseAnswer, LeasePage, LeaseStatus } from "./responses";
import {
  isLeaseAnswer,
  isLeasePage,
  isLeaseStatus,
  isRenewedAnswer,
  isRevokeAnswer,
} from "./responses";
import { pause } from "./surroundings";

const PATH = "/v1/leases";

/** In the API's words, which have at most nine digits. */
const durationOf = (ms: number): string =>
  ms < 1_000_000_000 ? `${Math.ceil(ms)}ms` : `${Math.ceil(ms / 1_000)}s`;

/** Leases that one request renews. */
interface Batch {
  readonly leases: string[];
  timeoutMs: number;
  /** Those that there are. */
  readonly renewed: Promise<ReadonlySet<string>>;
}

/** How long a renewal is waited for. */
interface Patience {
  readonly signal: AbortSignal;
  readonly timeoutMs: number;
}

/** Leases that the caller renews. Every call's **errors**: `ClientError`. */
export class Leases {
  /** Takes leases until it is sent. */
  private batch: Batch | null = null;

  /** @internal */
  constructor(private readonly calls: Calls) {}

  /**
   * The id of the cluster that the client uses, once it is known.
   *
   * @internal
   */
  get clusterId(): string | null {
    return this.calls.cluster.id;
  }

  /** At least 2 s. */
  async grant(ttlMs: number, options: CallOptions = {}): Promise<LeaseAnswer> {
    this.calls.checkOptions("leases.grant", options);
    if (Number.isNaN(Number(ttlMs))) throw refused("ttlMs must be a number of milliseconds");
    const idempotencyKey = this.calls.surroundings.drawIdempotencyKey();
    const headers = { "idempotency-key": idempotencyKey };
    const json = { ttl: durationOf(ttlMs) };
    return this.run(isLeaseAnswer, { method: "POST", path: PATH, headers, json }, options);
  }

  /** Gives a lease its whole time again. */
  async renew(lease: string, options: CallOptions = {}): Promise<LeaseAnswer> {
    this.calls.checkOptions("leases.renew", options);
    return this.run(isLeaseAnswer, { method: "PUT", path: pathOf(lease) }, options);
  }

  /**
   * The same, by one request with all others that are renewed within a moment. `batchTimeoutMs` is
   * for that request, whatever time this lease has left.
   *
   * @internal
   */
  async renewTogether(
    lease: string,
    { batchTimeoutMs, ...options }: Patience & { readonly batchTimeoutMs: number },
  ): Promise<void> {
    const batch = this.batch ?? this.beginBatch();
    batch.leases.push(lease);
    batch.timeoutMs = Math.min(batch.timeoutMs, batchTimeoutMs);
    if (batch.leases.length === LEASES_RENEWED_MAX) this.batch = null;
    const renewed = await this.within(options, batch.renewed).catch((error) => {
      // An older node has no such request; this one may refuse another of the leases.
      const isForAll =
        !isClientError(error, "method_not_allowed") && !isClientError(error, "forbidden");
      if (isForAll) throw error;
      return null;
    });
    if (renewed?.has(lease)) return;
    await this.sendRenewal(isLeaseAnswer, { method: "PUT", path: pathOf(lease) }, options);
  }

  /** Ends a lease, and deletes its keys. */
  async revoke(
    lease: string,
    options: CallOptions = {},
  ): Promise<{ lease: string; deleted: number }> {
    this.calls.checkOptions("leases.revoke", options);
    return this.run(isRevokeAnswer, { method: "DELETE", path: pathOf(lease) }, options);
  }

  async get(lease: string, options: CallOptions = {}): Promise<LeaseStatus> {
    this.calls.checkOptions("leases.get", options);
    return this.run(isLeaseStatus, { path: pathOf(lease) }, options);
  }

  /** A page of up to 100, in the order of their numbers. */
  async list(
    options: CallOptions & { readonly after?: string | undefined } = {},
  ): Promise<LeasePage> {
    this.calls.checkOptions("leases.list", options);
    const { after } = options;
    return this.run(isLeasePage, { path: PATH, query: { after } }, options);
  }

  /** What `answer` brings. **Errors**: its own; `outcome_unknown` where the time was up before. */
  private async within<Answer>(
    { signal, timeoutMs }: Patience,
    answer: Promise<Answer>,
  ): Promise<Answer> {
    const answered = new AbortController();
    const ends = AbortSignal.any([signal, answered.signal]);
    const timeIsUp = pause(this.calls.surroundings, timeoutMs, ends).then(() => {
      const detail = "no node has renewed the lease in time";
      throw fault("outcome_unknown", readingFrom(""), {
        detail,
        outcome: "unknown",
        retryable: true,
      });
    });
    return Promise.race([answer, timeIsUp]).finally(() => answered.abort());
  }

  private beginBatch(): Batch {
    const { surroundings } = this.calls;
    const renewed = new Promise<void>((resolve) => {
      surroundings.after(RENEWALS_GATHERED_MS, resolve);
    }).then(async () => {
      if (this.batch === batch) this.batch = null;
      const { leases, timeoutMs } = batch;
      const [only = ""] = leases;
      if (leases.length === 1) {
        // A request without a body costs the node less, and so does a connection that stays.
        const alone = { method: "PUT", path: pathOf(only) } as const;
        return new Set([(await this.sendRenewal(isLeaseAnswer, alone, { timeoutMs })).lease]);
      }
      const request = { method: "POST", path: `${PATH}/renew`, json: { leases } } as const;
      const answer = await this.sendRenewal(isRenewedAnswer, request, { timeoutMs });
      return new Set(answer.renewed.map(({ lease }) => lease));
    });
    const batch: Batch = { leases: [], timeoutMs: TIMEOUT_MS_DEFAULT, renewed };
    this.batch = batch;
    return batch;
  }

  /**
   * The outcome of a failed renewal does not matter, so it is retried like a read. A denial loses
   * the lease, so one node alone must not decide it.
   */
  private async sendRenewal<Data>(
    shape: Shape<Data>,
    request: ApiRequest,
    options: CallOptions,
  ): Promise<Data> {
    const call = { repetition: "read", confirmsDenial: true, shape, send: ask(request) } as const;
    return (await this.calls.run(call, options)).data;
  }

  private async run<Data>(
    shape: Shape<Data>,
    request: ApiRequest,
    options: CallOptions,
  ): Promise<Data> {
    const repetition: Repetition = request.method === undefined ? "read" : "repeatable";
    return (await this.calls.run({ repetition, shape, send: ask(request) }, options)).data;
  }
}

const pathOf = (lease: string): string => `${PATH}/${encodeURIComponent(lease)}`;
