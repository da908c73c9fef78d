/**
 * The Balsa client. It can connect to any node. Results use the snake_case field names of the HTTP
 * API, and values are returned as they were stored.
 */

import { Accounts } from "./accounts";
import { openBackup } from "./backup";
import {
  batchedGet,
  batchedWrite,
  deleteFields,
  setFields,
  txnFields,
  type WriteFields,
} from "./batch-operations";
import type { CallOptions } from "./call";
import { type Calls, createCalls } from "./calls";
import { cancellable, withSchema } from "./cancellable";
import { aboutKey, type Shape } from "./checks";
import { campaign, type ElectOptions } from "./election";
import { invalidRequestError } from "./error-mapping";
import { isClientError } from "./errors";
import type { ReconnectOptions } from "./event-stream";
import type { EventOptions } from "./events";
import { parseStaleness } from "./exchange";
import { Inspection } from "./inspection";
import { Lease } from "./lease";
import { Leases } from "./leases";
import { LEASE_TTL_MS_DEFAULT, REOPEN_MS_MAX, TIMEOUT_MS_DEFAULT } from "./limits";
import { guardLock } from "./lock-guard";
import {
  acquire,
  isRetryableLockError,
  type LockOptions,
  leaders,
  type Work,
  waitRequestTimeoutMs,
} from "./locks";
import { Members } from "./members";
import { Mirror, type MirrorOptions } from "./mirror";
import type {
  ClientOptions,
  HistoryOptions,
  ListOptions,
  LogOptions,
  PageOptions,
  ReadOptions,
  SchemaOption,
  WithValues,
  WriteOptions,
} from "./options";
import { readPage } from "./pages";
import { Queue } from "./queue/queue";
import type { QueueClient } from "./queue/store";
import { Registration } from "./registration";
import { type ApiRequest, jsonRequest, keyPath, pathWith } from "./requests";
import type {
  CompactAnswer,
  DeleteAnswer,
  HistoryPage,
  KeyChange,
  KeyValue,
  Leader,
  ListedKey,
  LockQueue,
  LogPage,
  SetAnswer,
  SnapshotAnswer,
  StatusAnswer,
  TransferAnswer,
  TxnAnswer,
} from "./responses";
import {
  isCompactAnswer,
  isDeleteAnswer,
  isHistoryPage,
  isKeyValue,
  isLockQueue,
  isLogPage,
  isSetAnswer,
  isSnapshotAnswer,
  isStatusAnswer,
  isTransferAnswer,
  isTxnAnswer,
} from "./responses";
import type { Acquired, Backup, ListPage, StaleRead, WatchedRevision } from "./results";
import { pause } from "./runtime";
import { validated, validatedItem, validatedItems } from "./schema";
import { Sessions } from "./sessions";
import { watchState } from "./state-watch";
import { storable } from "./storable";
import { longRequestsOf } from "./streams/shared-streams";
import { checkTxn, decodeResults, type Txn, txnBody, validatedResults } from "./txn";
import { decodeItem, JsonText, type NewValue, type Storable, type StoredValue } from "./values";
import { validatedRevision, type WatchOptions, watch } from "./watch";

type LeaseOptions = CallOptions & EventOptions & { readonly ttlMs?: number | undefined };

/**
 * Creates a client without connecting. Throws a `TypeError` for an unknown option, an invalid
 * endpoint or a certificate without its key, and a `RangeError` for an invalid timeout.
 *
 * @example
 * const client = createClient({ endpoints: ["127.0.0.1:8081", "127.0.0.1:8082"] });
 */
export const createClient = (options: ClientOptions): Client => new Client(options);

/**
 * A client for one cluster. Every method can throw a `ClientError`. The `Value` type parameter is
 * checked at runtime only if the call has a `schema`.
 */
export class Client {
  /** Cluster membership. */
  readonly members: Members;
  /** Authentication and accounts. */
  readonly accounts: Accounts;
  /** Diagnostics and state machines of a node. */
  readonly inspection: Inspection;
  /** Leases that the caller renews manually. */
  readonly leases: Leases;
  /** @internal */
  private readonly calls: Calls;
  /** @internal */
  private readonly sessions: Sessions;
  /** @internal */
  private readonly queueClient: QueueClient;

  /** @internal */
  constructor(options: ClientOptions) {
    this.calls = createCalls(options);
    this.sessions = new Sessions(this.calls, options.timeoutMs ?? TIMEOUT_MS_DEFAULT);
    this.leases = new Leases(this.calls, this.sessions);
    this.members = new Members(this.calls);
    this.accounts = new Accounts(this.calls);
    this.inspection = new Inspection(this.calls);
    this.queueClient = {
      calls: this.calls,
      get: (key, bounds) => this.get(key, bounds),
      txn: (txn, bounds) => this.txn(txn, bounds),
      lease: (bounds) => this.grant(bounds, { outlastsOutages: false }),
      sequence: 0,
    };
  }

  /** The endpoints as normalized URLs. */
  get endpoints(): readonly string[] {
    return this.calls.endpoints.all;
  }

  /** The cluster ID, or null until a response has included it. */
  get clusterId(): string | null {
    return this.calls.cluster.id;
  }

  /**
   * Returns a key, or null if it does not exist. The read is linearizable: it sees every write that
   * was acknowledged before the call.
   *
   * @example
   * const item = await client.get("config/theme");
   * console.log(item?.value, item?.mod_revision);
   */
  async get<Value = StoredValue>(
    key: string,
    options: ReadOptions<Value> = {},
  ): Promise<KeyValue<Value> | null> {
    this.calls.checkOptions("get", options);
    return (await this.read(key, "linearizable", options)).item;
  }

  /**
   * Reads a key from one node's local state, without a quorum. The result includes its maximum age.
   *
   * @example
   * const { item, staleness_ms } = await client.getStale("config/theme");
   */
  async getStale<Value = StoredValue>(
    key: string,
    options: ReadOptions<Value> = {},
  ): Promise<StaleRead<Value>> {
    this.calls.checkOptions("getStale", options);
    if ("consistency" in options && options.consistency === "linearizable") {
      throw invalidRequestError("getStale cannot be linearizable; use get");
    }
    return this.read(key, "stale", options);
  }

  /**
   * Sets a key. Retries never apply the write twice. Throws `invalid_request` before sending if
   * JSON cannot represent the value exactly.
   *
   * @example
   * const { revision } = await client.set("config/theme", "dark");
   * await client.set("config/theme", "light", { ifRevision: revision }); // Compare-and-swap.
   */
  async set<Value>(
    key: string,
    value: NewValue | (Value & Storable<Value>),
    options: WriteOptions = {},
  ): Promise<SetAnswer> {
    this.calls.checkOptions("set", options);
    // Validates the key for `POST /set` too: a key that no URL can hold could not be read back.
    const path = keyPath(key);
    const stored = storable(value);
    const { lease } = options;
    const put = (type: string, body: string | Uint8Array<ArrayBuffer>) =>
      ({ method: "PUT", path, query: { lease }, headers: { "content-type": type }, body }) as const;
    const request =
      stored instanceof JsonText
        ? put("application/json", stored.text)
        : stored instanceof Uint8Array
          ? put("application/octet-stream", stored)
          : lease !== undefined
            ? put("application/json", JSON.stringify(stored))
            : ({ method: "POST", path: "/set", json: { key, value: stored } } as const);
    return this.write(
      aboutKey(key, isSetAnswer),
      request,
      setFields(key, stored, options),
      options,
    );
  }

  /**
   * Deletes a key. `deleted` is false if the key did not exist.
   *
   * @example
   * const { deleted } = await client.delete("config/theme");
   */
  async delete(key: string, options: WriteOptions = {}): Promise<DeleteAnswer> {
    this.calls.checkOptions("delete", options);
    return this.write(
      aboutKey(key, isDeleteAnswer),
      { method: "DELETE", path: keyPath(key) },
      deleteFields(key, options),
      options,
    );
  }

  /**
   * Runs an atomic transaction at one revision. Retries never apply it twice. A `JsonText` is sent
   * unchanged as the request body.
   *
   * @example
   * const { succeeded } = await client.txn({
   *   if: [{ key: "owner", exists: false }],
   *   then: [{ set: "owner", value: "alice" }],
   *   else: [{ get: "owner" }],
   * });
   */
  async txn<Value = StoredValue>(
    txn: Txn | JsonText,
    options: Pick<WriteOptions, "idempotencyKey"> & CallOptions & SchemaOption<Value> = {},
  ): Promise<TxnAnswer<Value>> {
    this.calls.checkOptions("txn", options);
    checkTxn(txn);
    const headers = { "content-type": "application/json" };
    const body = txnBody(txn);
    const request = { method: "POST", path: "/v1/txn", headers, body } as const;
    const response = await this.write(isTxnAnswer, request, txnFields(txn, body), options);
    const results =
      response.results && (await validatedResults(decodeResults(response.results), options.schema));
    return { ...response, results: results as TxnAnswer<Value>["results"] };
  }

  /**
   * Returns a page of a key's retained history, newest first.
   *
   * @example
   * const { items } = await client.history("config/theme", { limit: 10 });
   */
  async history<Value = StoredValue>(
    key: string,
    options: HistoryOptions & SchemaOption<Value> = {},
  ): Promise<HistoryPage<Value>> {
    this.calls.checkOptions("history", options);
    if (typeof key === "object")
      throw invalidRequestError("the key must be a string: history(key, options)");
    const { before, limit } = options;
    const send = jsonRequest({ path: "/v1/history", query: { key, before, limit } });
    const call = { retryPolicy: "read", shape: isHistoryPage, send } as const;
    const { data } = await this.calls.run(call, options);
    const items = data.items.map((item) => decodeItem(item) as KeyChange<Value>);
    return { ...data, items: await validatedItems(items, options.schema) };
  }

  /**
   * Deletes history older than `revision` on all nodes.
   *
   * @example
   * const { revision } = await client.set("config/theme", "dark");
   * await client.compact(revision);
   */
  async compact(revision: number, options: CallOptions = {}): Promise<CompactAnswer> {
    this.calls.checkOptions("compact", options);
    const send = jsonRequest({ method: "POST", path: "/v1/compact", json: { revision } });
    const call = { retryPolicy: "repeatable", shape: isCompactAnswer, send } as const;
    return (await this.calls.run(call, options)).data;
  }

  /**
   * Returns one page of keys in byte order.
   *
   * @example
   * const first = await client.page({ prefix: "users/", limit: 50 });
   * if (first.next_cursor) await client.page({ prefix: "users/", cursor: first.next_cursor });
   */
  page<Value = StoredValue>(
    options?: PageOptions & WithValues & SchemaOption<Value>,
  ): Promise<ListPage<KeyValue<Value>>>;
  page<Value = StoredValue>(
    options: PageOptions & SchemaOption<Value>,
  ): Promise<ListPage<ListedKey<Value>>>;
  async page(options: PageOptions & SchemaOption<unknown> = {}): Promise<ListPage> {
    this.calls.checkOptions("page", options);
    const page = await readPage(this.calls, options);
    return { ...page, items: await validatedItems(page.items, options.schema) };
  }

  /**
   * Iterates over keys in byte order. All pages are read at one revision, as long as it is not
   * compacted. `limit` and `timeoutMs` apply to each page.
   *
   * @example
   * for await (const { key, value } of client.list({ prefix: "users/" })) console.log(key, value);
   */
  list<Value = StoredValue>(
    options?: ListOptions & WithValues & SchemaOption<Value>,
  ): AsyncGenerator<KeyValue<Value>, void, undefined>;
  list<Value = StoredValue>(
    options: ListOptions & SchemaOption<Value>,
  ): AsyncGenerator<ListedKey<Value>, void, undefined>;
  async *list(
    options: ListOptions & SchemaOption<unknown> = {},
  ): AsyncGenerator<ListedKey, void, undefined> {
    this.calls.checkOptions("list", options);
    let cursor: string | null = null;
    do {
      const page: ListPage = await readPage(this.calls, {
        ...options,
        ...(cursor !== null && { cursor }),
      });
      for (const item of page.items) yield await validatedItem(item, options.schema);
      cursor = page.next_cursor;
    } while (cursor !== null);
  }

  /**
   * Yields the changes to keys, grouped by revision, in order and without gaps or duplicates. If
   * the connection breaks, the watch resumes on another node. It runs until `signal` is aborted or
   * the loop exits. It starts on the first iteration, and `timeoutMs` limits only that start.
   *
   * @example
   * for await (const { events } of client.watch({ prefix: "config/", initial: true })) {
   *   for (const change of events) {
   *     console.log(change.key, change.type === "set" ? change.value : "deleted");
   *   }
   * }
   */
  watch<Value = StoredValue>(
    options: WatchOptions & SchemaOption<Value>,
  ): AsyncGenerator<WatchedRevision<Value>, void, undefined> {
    const revisions = cancellable(this.calls, "watch", options, (calls, bounded) => {
      const all = bounded.initial ? watchState(calls, bounded) : watch(calls, bounded);
      return withSchema(all, bounded.schema, validatedRevision);
    });
    return revisions as AsyncGenerator<WatchedRevision<Value>, void, undefined>;
  }

  /**
   * Loads the keys with `prefix` into a local copy, which a watch updates until `close` is called.
   *
   * @example
   * const flags = await client.mirror("flags/");
   * console.log(flags.get("dark")); // The value of flags/dark.
   * flags.close();
   */
  async mirror<Value = StoredValue>(
    prefix: string,
    options: MirrorOptions<Value> = {},
  ): Promise<Mirror<Value>> {
    if (typeof prefix !== "string") {
      throw invalidRequestError("the prefix must be a string: mirror(prefix, options)");
    }
    this.calls.checkOptions("mirror", options);
    return new Mirror(this.calls.fork(), prefix, options).open(options);
  }

  /**
   * Returns the job queue whose keys are under `name/`. It sends no request. A `schema` validates
   * each job when it is added and before it runs.
   *
   * @example
   * const mail = client.queue<{ to: string }>("mail");
   * await mail.add({ to: "ann@example.com" });
   */
  queue<Value = StoredValue>(name: string, options: SchemaOption<Value> = {}): Queue<Value> {
    this.calls.checkOptions("queue", options);
    return new Queue(this.queueClient, name, options.schema);
  }

  /**
   * Creates a lease that renews itself until `end` is called. Keys attached to it are deleted when
   * it is revoked or expires. If this process dies, it expires after `ttlMs` (default 10 s).
   *
   * @example
   * const lease = await client.lease({ ttlMs: 5_000 });
   * await client.set("workers/1", "busy", { lease: lease.id });
   * await lease.end();
   */
  async lease(options: LeaseOptions = {}): Promise<Lease> {
    this.calls.checkOptions("lease", options);
    return this.grant(options, { outlastsOutages: false });
  }

  /**
   * Sets `key` and keeps it set until `end` is called, restoring it after a cluster outage or a
   * process pause. If this process dies, the key is deleted after `ttlMs` (default 10 s).
   *
   * @example
   * const registration = await client.register("services/web/1", { port: 3000 });
   * await registration.end();
   */
  async register<Value>(
    key: string,
    value: NewValue | (Value & Storable<Value>),
    options: LeaseOptions = {},
  ): Promise<Registration> {
    const { calls, sessions } = this;
    calls.checkOptions("register", options);
    // Rejects a key that no URL can hold, because it could not be read or deleted.
    keyPath(key);
    const grant = ({ signal, timeoutMs }: CallOptions) =>
      this.grant({ ...options, signal, timeoutMs }, { outlastsOutages: true });
    const emit = calls.emitter(options);
    return new Registration({ calls, emit, grant, key, sessions }).begin(value, options);
  }

  /**
   * Acquires the lock `name`, calls `work`, releases the lock, and returns the result of `work`.
   * Rethrows errors from `work`. Throws `lock_held` if the lock was not free in time, and
   * `lease_not_found` if the lock was lost before `work` finished.
   *
   * @example
   * await client.lock("report", async (fencingToken, signal) => {
   *   await client.set("report/latest", { fencingToken }, { signal });
   * });
   */
  async lock<Result>(name: string, work: Work<Result>, options: LockOptions = {}): Promise<Result> {
    this.checkLock("lock", work, options);
    return this.withLock(pathWith("/v1/locks/", name), work, options);
  }

  /**
   * Waits to become the leader of the election `name`, then calls `work` as `lock` does. Other
   * clients can read the leader's `value` with `leaders`. With `rejoin`, a leader that loses its
   * lease campaigns again.
   *
   * @example
   * const lead = async (fencingToken: number, signal: AbortSignal) => {
   *   await client.set("scheduler-state", { fencingToken }, { signal });
   * };
   * await client.elect("scheduler", lead, { value: "host-1" });
   */
  async elect<Result>(
    name: string,
    work: Work<Result>,
    options: ElectOptions = {},
  ): Promise<Result> {
    this.checkLock("elect", work, options);
    const path = pathWith("/v1/elections/", name);
    const runTerm = (lead: Work<Result>) => this.withLock(path, lead, options);
    return campaign(this.calls, { name, runTerm, work }, options);
  }

  /**
   * Returns the holder of the lock `name` and its waiters, without acquiring the lock.
   *
   * @example
   * const { holder, waiting } = await client.lockQueue("report");
   */
  async lockQueue<Value = StoredValue>(
    name: string,
    options: CallOptions & SchemaOption<Value> = {},
  ): Promise<LockQueue<Value>> {
    this.calls.checkOptions("lockQueue", options);
    const send = jsonRequest({ path: pathWith("/v1/locks/", name) });
    const { data } = await this.calls.run(
      { retryPolicy: "read", shape: isLockQueue, send },
      options,
    );
    const { schema } = options;
    const holder = data.holder && (await validatedItem(decodeItem(data.holder), schema));
    const waiting = await validatedItems(data.waiting.map(decodeItem), schema);
    return { ...data, holder, waiting } as LockQueue<Value>;
  }

  /**
   * Yields the current leader of an election and then each new one, or null while there is none. If
   * `onLost` is set, the current leader is yielded again after each reconnection.
   *
   * @example
   * for await (const leader of client.leaders("scheduler")) console.log(leader?.value);
   */
  leaders<Value = StoredValue>(
    name: string,
    options: ReconnectOptions & SchemaOption<Value> = {},
  ): AsyncGenerator<Leader<Value> | null, void, undefined> {
    const path = pathWith("/v1/elections/", name);
    const all = cancellable(this.calls, "leaders", options, (calls, bounded) =>
      withSchema(
        leaders(calls, path, bounded),
        bounded.schema,
        async (leader, schema) => leader && validatedItem(leader, schema),
      ),
    );
    return all as AsyncGenerator<Leader<Value> | null, void, undefined>;
  }

  /**
   * Returns committed entries from one node's Raft log. A `schema` validates the values of `SET`s.
   *
   * @example
   * const { items } = await client.log({ limit: 20 });
   */
  async log(options: LogOptions & SchemaOption<unknown> = {}): Promise<LogPage> {
    this.calls.checkOptions("log", options);
    const { from, limit } = options;
    const send = jsonRequest({ path: "/v1/log", query: { from, limit } });
    const { data } = await this.calls.run({ retryPolicy: "read", shape: isLogPage, send }, options);
    // Older nodes omit `took_effect` and `reason`.
    const items = data.items.map(({ reason = null, took_effect = null, ...item }) => ({
      ...decodeItem(item),
      took_effect,
      reason,
    }));
    for (const [index, item] of items.entries()) {
      if (item.command.startsWith("SET ")) items[index] = await validatedItem(item, options.schema);
    }
    return { ...data, items };
  }

  /**
   * Returns the role, progress and health of every node, as seen by the node that responds.
   *
   * @example
   * console.log(await client.status());
   */
  async status(options: CallOptions = {}): Promise<StatusAnswer> {
    this.calls.checkOptions("status", options);
    const send = jsonRequest({ path: "/cluster/status" });
    return (await this.calls.run({ retryPolicy: "read", shape: isStatusAnswer, send }, options))
      .data;
  }

  /**
   * Transfers leadership to the voter `to`. If `to` is null, the leader picks a successor.
   *
   * @example
   * await client.transferLeadership(2);
   */
  async transferLeadership(
    to: number | null = null,
    options: CallOptions = {},
  ): Promise<TransferAnswer> {
    this.calls.checkOptions("transferLeadership", options);
    const json = to === null ? {} : { to };
    const send = jsonRequest({ method: "POST", path: "/v1/cluster/transfer-leadership", json });
    const call = { retryPolicy: "once", isLong: true, shape: isTransferAnswer, send } as const;
    return (await this.calls.run({ ...call, probe: "/readyz" }, options)).data;
  }

  /**
   * Takes a snapshot on the node that responds.
   *
   * @example
   * const { node, index, bytes } = await client.snapshot();
   */
  async snapshot(options: CallOptions = {}): Promise<SnapshotAnswer> {
    this.calls.checkOptions("snapshot", options);
    const send = jsonRequest({ method: "POST", path: "/v1/snapshot" });
    const call = {
      retryPolicy: "repeatable",
      isLong: true,
      shape: isSnapshotAnswer,
      send,
    } as const;
    return (await this.calls.run({ ...call, probe: "/livez" }, options)).data;
  }

  /**
   * Downloads a backup file for `--restore`. A `timeoutMs` on this call limits the whole download.
   * Without one, a download that has started fails only if no data arrives for 15 s.
   *
   * @example
   * const { revision, stream } = await client.backup();
   * await Bun.write(`backup-${revision}.snap`, await new Response(stream).arrayBuffer());
   */
  async backup(options: CallOptions = {}): Promise<Backup> {
    this.calls.checkOptions("backup", options);
    return openBackup(this.calls, options);
  }

  private async read<Value>(
    key: string,
    consistency: "linearizable" | "stale",
    options: ReadOptions<Value>,
  ): Promise<StaleRead<Value>> {
    const { revision } = options;
    const send = jsonRequest({ path: keyPath(key), query: { consistency, revision } });
    const batched = batchedGet(key, consistency, revision);
    const call = { retryPolicy: "read", shape: aboutKey(key, isKeyValue), batched, send } as const;
    try {
      const { data, response } = await this.calls.run(call, options);
      const item = decodeItem(data);
      const value = await validated(key, item.value, options.schema);
      return { item: { ...item, value }, staleness_ms: parseStaleness(response) };
    } catch (error) {
      if (!isClientError(error, "key_not_found")) throw error;
      return { item: null, staleness_ms: error.facts.staleness };
    }
  }

  /** Sends a write with its condition and idempotency key. */
  private write<Data>(
    shape: Shape<Data>,
    request: ApiRequest,
    fields: WriteFields,
    options: WriteOptions,
  ): Promise<Data> {
    const { ifRevision } = options;
    return this.sessions.write((idempotencyKey) => {
      const headers = {
        ...request.headers,
        "idempotency-key": idempotencyKey,
        ...(ifRevision === 0 && { "if-none-match": "*" }),
        // An invalid revision such as NaN is sent too. Dropping it would make the write
        // unconditional.
        ...(ifRevision !== undefined && ifRevision !== 0 && { "if-match": `"${ifRevision}"` }),
      };
      const send = jsonRequest({ ...request, headers });
      const batched = batchedWrite(fields, idempotencyKey);
      return { retryPolicy: "repeatable", idempotencyKey, shape, batched, send };
    }, options);
  }

  private checkLock(call: string, work: unknown, options: unknown): void {
    if (typeof work !== "function") {
      throw invalidRequestError(
        `the second argument must be a function: ${call}(name, work, options)`,
      );
    }
    this.calls.checkOptions(call, options);
  }

  private async withLock<Result>(
    path: string,
    work: Work<Result>,
    options: LockOptions,
  ): Promise<Result> {
    const { key, lease, token } = await this.waitForLock(path, options);
    const signals = options.signal === undefined ? [] : [options.signal];
    void guardLock(this.calls.fork(), { key, lease, token });
    let result: Result;
    try {
      result = await work(token, AbortSignal.any([lease.signal, ...signals]), key, lease);
      lease.assertKept();
    } catch (error) {
      // Losing the lock aborts the calls inside `work`. Report the loss instead of the abort.
      const isLost = isClientError(error, "aborted") && lease.signal.aborted;
      await lease.abandon();
      throw isLost ? lease.signal.reason : error;
    }
    await lease.release(key, options);
    return result;
  }

  private async grant(
    options: LeaseOptions,
    { outlastsOutages }: { readonly outlastsOutages: boolean },
  ): Promise<Lease> {
    const { runtime } = this.calls;
    const renewedAtMs = runtime.nowMs();
    const granted = await this.leases.grant(options.ttlMs ?? LEASE_TTL_MS_DEFAULT, options);
    const emit = this.calls.emitter(options);
    return new Lease(runtime, this.leases, granted, { emit, outlastsOutages, renewedAtMs });
  }

  /**
   * Waits for a lock. The wait and the queue position survive an outage. If the lease expires
   * anyway, the client queues again with a new one.
   */
  private async waitForLock(path: string, options: LockOptions): Promise<HeldLock> {
    const { runtime } = this.calls;
    const { signal, waitMs = Number.POSITIVE_INFINITY } = options;
    let calls: Calls | null = null;
    const endsAtMs = runtime.nowMs() + waitMs;
    let lease: Lease | null = null;
    for (let hasWaited = false; ; ) {
      try {
        const remainingMs = () => Math.max(0, endsAtMs - runtime.nowMs());
        // With `waitMs: 0` the normal timeout applies. Otherwise the remaining wait sets it.
        const timeoutMs = () =>
          waitMs === 0 ? options.timeoutMs : waitRequestTimeoutMs(remainingMs());
        const bounded = hasWaited ? { ...options, timeoutMs: timeoutMs() } : options;
        const grant = () => this.grant(bounded, { outlastsOutages: true });
        lease ??= await longRequestsOf(this.calls).lockGrants.run(grant, signal);
        hasWaited = true;
        const request = { ...options, timeoutMs: timeoutMs(), waitMs: remainingMs() };
        // Starts at the node that granted the lease, because it is known to respond.
        calls ??= this.calls.fork();
        const acquired = await acquire(calls, { lease, path }, request);
        return { ...acquired, lease: await lease.afterWait(options) };
      } catch (error) {
        const isLost = isClientError(error, "lease_not_found");
        const hasTime = !signal?.aborted && runtime.nowMs() < endsAtMs;
        const shouldRetry = hasTime && (isLost || (hasWaited && isRetryableLockError(error)));
        if (lease !== null && (isLost || !shouldRetry)) {
          await lease.abandon();
          lease = null;
        }
        if (!shouldRetry) throw error;
      }
      await pause(runtime, runtime.random() * REOPEN_MS_MAX, signal);
    }
  }
}

interface HeldLock extends Acquired {
  readonly lease: Lease;
}
