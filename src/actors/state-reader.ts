/** Serves reads from this node's copy of the state, at the current revision or a retained one. */

import { compacted, invalidRevision, RequestError, shuttingDown } from "../model/errors";
import type { LeaseStatus } from "../model/lease";
import { LEASE_KEYS_SHOWN } from "../model/limits";
import type {
  Consistency,
  Done,
  HistoryRequest,
  HistoryResponse,
  RangeRequest,
  RangeResponse,
  ReadContext,
  RequestOf,
  ResponseOf,
  TxnRequest,
  TxnResponse,
} from "../model/request";
import type { LeaseId, Revision } from "../model/types";
import type { KvProjection } from "../store/kv/kv-projection";
import type { Clock } from "./clock";
import type { ClusterTime } from "./leases/cluster-time";
import type { Module } from "./module";
import type { AdmissionLimits, Release } from "./requests/admission";
import type { Reads } from "./requests/reads";
import type { RoundClock } from "./requests/round-clock";

export interface StateReaderOptions {
  readonly clock: Clock;
  readonly limits: Pick<AdmissionLimits, "smallBytesMax">;
  readonly projection: KvProjection;
  readonly reads: Reads;
  readonly rounds: RoundClock;
  readonly time: ClusterTime;
}

/** A read that has located its data and knows its size. Valid until the next entry is applied. */
interface Found<Response> {
  readonly byteLength: number;
  load(context: ReadContext): Response;
}

interface ReadOptions {
  readonly consistency: Consistency;
  readonly revision?: Revision | null | undefined;
}

const LINEARIZABLE: ReadOptions = { consistency: "linearizable" };

export class StateReader implements Module {
  readonly #options: StateReaderOptions;
  #isStopped = false;

  constructor(options: StateReaderOptions) {
    this.#options = options;
  }

  stop(): void {
    this.#isStopped = true;
  }

  /** Calls back once this node has applied everything that was acknowledged before the call. */
  catchUp(timeoutMs: number, done: Done<null>): void {
    this.#options.reads.submit({
      timeoutMs,
      origin: "client",
      settle: (result) => done(result instanceof RequestError ? result : null),
    });
  }

  range(request: RangeRequest, timeoutMs: number, done: Done<RangeResponse>): void {
    this.#read(request, timeoutMs, done, () => {
      const range = this.#options.projection.range(request);
      const { byteLength, count, more } = range;
      return {
        byteLength,
        load: ({ release, revision, stalenessMs }) => {
          return { items: range.items(), count, more, revision, stalenessMs, release };
        },
      };
    });
  }

  history(request: HistoryRequest, timeoutMs: number, done: Done<HistoryResponse>): void {
    this.#read(request, timeoutMs, done, () => {
      const { byteLength, changes, more } = this.#options.projection.history(request.key, request);
      return { byteLength, load: (context) => ({ changes: changes(), more, ...context }) };
    });
  }

  /** Runs a transaction that only reads. Its size is known only after it has run. */
  txn({ command, resultsBytesMax }: TxnRequest, timeoutMs: number, done: Done<TxnResponse>): void {
    const { projection } = this.#options;
    this.#read(LINEARIZABLE, timeoutMs, done, () => {
      const result = projection.buildTxnResult(command, projection.read(command), resultsBytesMax);
      const byteLength = result.kind === "txn" ? result.resultsBytes : 0;
      return { byteLength, load: ({ release }) => ({ ...result, release }) };
    });
  }

  lease(request: RequestOf<"lease">, timeoutMs: number, done: Done<ResponseOf<"lease">>): void {
    this.#read(request, timeoutMs, done, () => {
      const lease = this.#leaseStatus(request.lease, request.keysMax);
      return { byteLength: 0, load: (context) => ({ lease, ...context }) };
    });
  }

  leases(request: RequestOf<"leases">, timeoutMs: number, done: Done<ResponseOf<"leases">>): void {
    this.#read(request, timeoutMs, done, () => {
      const { ids, more } = this.#options.projection.leases.list(request);
      const leases = ids.flatMap((id) => this.#leaseStatus(id, LEASE_KEYS_SHOWN) ?? []);
      return { byteLength: 0, load: (context) => ({ leases, more, ...context }) };
    });
  }

  /** Returns an error if `revision` is compacted or in the future. */
  checkRevision(revision: Revision | null): RequestError | null {
    if (revision === null) return null;
    const { compactedRevision, revision: current } = this.#options.projection;
    if (revision > current) return invalidRevision(revision, current);
    if (revision >= compactedRevision) return null;
    const detail = `revision ${revision} is compacted; the oldest retained revision is`;
    return compacted(`${detail} ${compactedRevision}`, compactedRevision);
  }

  /**
   * The one read path: catch up, find the data, and load it. A large response first waits for
   * memory. It holds no data meanwhile, and finds it again afterwards.
   */
  #read<Response>(
    options: ReadOptions,
    timeoutMs: number,
    done: Done<Response>,
    find: () => Found<Response>,
  ): void {
    const { clock, limits } = this.#options;
    const dueMs = clock.nowMs() + timeoutMs;
    const begin: Done<null> = (failure) => {
      const error = failure ?? this.checkRevision(options.revision ?? null);
      if (error !== null) return done(error);
      const found = find();
      if (found.byteLength > limits.smallBytesMax) this.#readLarge(options, dueMs, done, find);
      else done(found.load(this.#contextOf(options)));
    };
    if (options.consistency === "linearizable") this.catchUp(timeoutMs, begin);
    else begin(this.#isStopped ? shuttingDown(null) : null);
  }

  #readLarge<Response>(
    options: ReadOptions,
    dueMs: number,
    done: Done<Response>,
    find: () => Found<Response>,
  ): void {
    const byteLength = () => find().byteLength;
    this.#options.reads.responses.acquire(byteLength, dueMs, (release) => {
      if (release instanceof RequestError) return done(release);
      const error = this.checkRevision(options.revision ?? null);
      if (error !== null) release();
      done(error ?? find().load(this.#contextOf(options, release)));
    });
  }

  #contextOf({ consistency, revision }: ReadOptions, release?: Release): ReadContext {
    const { projection, rounds } = this.#options;
    const stalenessMs =
      consistency === "stale" ? rounds.stalenessMs(projection.appliedIndex) : null;
    return { revision: revision ?? projection.revision, stalenessMs, release };
  }

  #leaseStatus(id: LeaseId, keysMax: number): LeaseStatus | null {
    const { projection, time } = this.#options;
    const lease = projection.leases.get(id);
    if (lease === undefined) return null;
    return {
      id,
      owner: lease.owner,
      ttlMs: lease.ttlMs,
      expiresInMs: Math.max(0, lease.deadlineMs - time.timeMs),
      keyCount: projection.leases.keysOf(id).size,
      keys: projection.keysOfLease(id, keysMax),
    };
  }
}
