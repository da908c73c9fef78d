/**
 * A client of a cluster: any node will do. Answers are the API's own, snake case and all, so that
 * what the documents and `curl` show is what a program gets; values come as they were stored.
 */

import { Accounts } from "./accounts";
import type { Acquired, Backup, ListPage, StaleRead, WatchedRevision } from "./answers";
import { openBackup } from "./backup";
import type { CallOptions } from "./call";
import { type Calls, callsOf } from "./calls";
import { aboutKey, type Shape } from "./checks";
import { isClientError } from "./errors";
import type { HearOptions } from "./event-stream";
import { stalenessOf } from "./exchange";
import { refused } from "./faults";
import { Inspection } from "./inspection";
import { Lease } from "./lease";
import { Leases } from "./leases";
import { leavable, withSchema } from "./leavable";
import { LEASE_TTL_MS_DEFAULT, REOPEN_MS_MAX } from "./limits";
import { guardLock } from "./lock-guard";
import { acquire, type LockOptions, leaders, mayPass, timeoutOfWait, type Work } from "./locks";
import { Members } from "./members";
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
import { Registration } from "./registration";
import { type ApiRequest, ask, pathOfKey, pathWith } from "./requests";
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
import { validated, validatedItem, validatedItems } from "./schema";
import { watchState } from "./state-watch";
import { storable } from "./storable";
import { pause } from "./surroundings";
import { checkTxn, decodedResults, type Txn, txnBody, validatedResults } from "./txn";
import { decodedItem, JsonText, type NewValue, type Storable, type StoredValue } from "./values";
import { validatedRevision, type WatchOptions, watch } from "./watch";

type LeaseOptions = CallOptions & { readonly ttlMs?: number | undefined };

/**
 * Makes a client; nothing is sent yet. **Errors**: `TypeError` for an unknown option, an invalid
 * endpoint or a certificate without its key, `RangeError` for an invalid timeout. Every call's
 * **errors**: `ClientError`.
 */
export const createClient = (options: ClientOptions): Client => new Client(options);

/**
 * The type `Value` of a call is that of the stored values: only what the caller expects, unless a
 * `schema` validates them.
 */
export class Client {
  /** Who takes part, and changes of that. */
  readonly members: Members;
  /** Who may do what. */
  readonly accounts: Accounts;
  /** What the machines of a node do, and why it is as it is. */
  readonly inspection: Inspection;
  /** Leases that do not renew themselves. */
  readonly leases: Leases;
  /** @internal */
  private readonly calls: Calls;

  /** @internal */
  constructor(options: ClientOptions) {
    this.calls = callsOf(options);
    this.leases = new Leases(this.calls);
    this.members = new Members(this.calls);
    this.accounts = new Accounts(this.calls);
    this.inspection = new Inspection(this.calls);
  }

  /** As they are asked, each in its one spelling. */
  get endpoints(): readonly string[] {
    return this.calls.endpoints.all;
  }

  /** The id of the cluster, once an answer has named it; nodes of older versions do not. */
  get clusterId(): string | null {
    return this.calls.cluster.id;
  }

  /**
   * A key; null where there is none. Linearizable: every write acknowledged before is seen. With a
   * `schema` the value is validated.
   */
  async get<Value = StoredValue>(
    key: string,
    options: ReadOptions<Value> = {},
  ): Promise<KeyValue<Value> | null> {
    this.calls.checkOptions("get", options);
    return (await this.read(key, "linearizable", options)).item;
  }

  /** A key as the node asked has it, at once, labelled with how old that may be. */
  async getStale<Value = StoredValue>(
    key: string,
    options: ReadOptions<Value> = {},
  ): Promise<StaleRead<Value>> {
    this.calls.checkOptions("getStale", options);
    if ("consistency" in options && options.consistency === "linearizable") {
      throw refused("getStale cannot be linearizable; use get");
    }
    return this.read(key, "stale", options);
  }

  /**
   * Sets a key, exactly once however often it has to be sent. What JSON would change or leave out
   * is refused before anything is sent, with `invalid_request`.
   */
  async set<Value>(
    key: string,
    value: NewValue | (Value & Storable<Value>),
    options: WriteOptions = {},
  ): Promise<SetAnswer> {
    this.calls.checkOptions("set", options);
    // Whatever the way: what no path can name could neither be read again nor deleted.
    const path = pathOfKey(key);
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
    return this.write(aboutKey(key, isSetAnswer), request, options);
  }

  /** Deletes a key, exactly once; `deleted` is false where there was none. */
  async delete(key: string, options: WriteOptions = {}): Promise<DeleteAnswer> {
    this.calls.checkOptions("delete", options);
    return this.write(
      aboutKey(key, isDeleteAnswer),
      { method: "DELETE", path: pathOfKey(key) },
      options,
    );
  }

  /**
   * Changes and reads many keys at one revision, exactly once however often it has to be sent.
   * `JsonText` is the body as it is written.
   */
  async txn<Value = StoredValue>(
    txn: Txn | JsonText,
    options: Pick<WriteOptions, "idempotencyKey"> & CallOptions & SchemaOption<Value> = {},
  ): Promise<TxnAnswer<Value>> {
    this.calls.checkOptions("txn", options);
    checkTxn(txn);
    const headers = { "content-type": "application/json" };
    const request = { method: "POST", path: "/v1/txn", headers, body: txnBody(txn) } as const;
    const answer = await this.write(isTxnAnswer, request, options);
    const results =
      answer.results && (await validatedResults(decodedResults(answer.results), options.schema));
    return { ...answer, results: results as TxnAnswer<Value>["results"] };
  }

  /** The changes of a key that are kept, newest first. */
  async history<Value = StoredValue>(
    key: string,
    options: HistoryOptions & SchemaOption<Value> = {},
  ): Promise<HistoryPage<Value>> {
    this.calls.checkOptions("history", options);
    if (typeof key === "object") throw refused("the key must be a string: history(key, options)");
    const { before, limit } = options;
    const send = ask({ path: "/v1/history", query: { key, before, limit } });
    const call = { repetition: "read", shape: isHistoryPage, send } as const;
    const { data } = await this.calls.run(call, options);
    const items = data.items.map((item) => decodedItem(item) as KeyChange<Value>);
    return { ...data, items: await validatedItems(items, options.schema) };
  }

  /** Has all nodes forget what only reads before `revision` can see. */
  async compact(revision: number, options: CallOptions = {}): Promise<CompactAnswer> {
    this.calls.checkOptions("compact", options);
    const send = ask({ method: "POST", path: "/v1/compact", json: { revision } });
    const call = { repetition: "repeatable", shape: isCompactAnswer, send } as const;
    return (await this.calls.run(call, options)).data;
  }

  /** A page of keys in the order of their bytes; `cursor` is `next_cursor` of the one before. */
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

  /** Every key, page by page, all of one revision while it is kept; options count for a page. */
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
   * The changes of some keys as they happen, a revision at a time: in order, each once, none left
   * out. Goes on at another node when a connection breaks, until `signal` is aborted or the loop is
   * left. The watch begins with the first turn of the loop; `timeoutMs` is for that.
   */
  watch<Value = StoredValue>(
    options: WatchOptions & SchemaOption<Value>,
  ): AsyncGenerator<WatchedRevision<Value>, void, undefined> {
    const revisions = leavable(this.calls, "watch", options, (calls, bounded) => {
      const all = bounded.initial ? watchState(calls, bounded) : watch(calls, bounded);
      return withSchema(all, bounded.schema, validatedRevision);
    });
    return revisions as AsyncGenerator<WatchedRevision<Value>, void, undefined>;
  }

  /**
   * A lease that renews itself until it is ended. Keys that are set with its `id` are deleted when
   * it ends, and after `ttlMs`, by default 10 s, if this program dies.
   */
  async lease(options: LeaseOptions = {}): Promise<Lease> {
    this.calls.checkOptions("lease", options);
    return this.grant(options, { outlastsOutages: false });
  }

  /**
   * Sets `key`, and keeps it set until that is ended, through outages of the cluster and pauses of
   * this program. It is deleted after `ttlMs`, by default 10 s, if this program dies.
   */
  async register<Value>(
    key: string,
    value: NewValue | (Value & Storable<Value>),
    options: LeaseOptions = {},
  ): Promise<Registration> {
    const { calls } = this;
    calls.checkOptions("register", options);
    // What no path can name could neither be read again nor deleted.
    pathOfKey(key);
    const grant = ({ signal, timeoutMs }: CallOptions) =>
      this.grant({ ttlMs: options.ttlMs, signal, timeoutMs }, { outlastsOutages: true });
    return new Registration({ calls, grant, key }).begin(value, options);
  }

  /**
   * Acquires the lock `name`, calls `work`, releases the lock, and returns what `work` returned.
   * **Errors**: those of `work`; `lock_held` if the lock was not free in time; `lease_not_found` if
   * the lock was lost before `work` had ended, so that another client may have acquired it.
   */
  async lock<Result>(name: string, work: Work<Result>, options: LockOptions = {}): Promise<Result> {
    this.checkLock("lock", work, options);
    return this.hold(pathWith("/v1/locks/", name), work, options);
  }

  /** Waits to be elected, then calls `work` as `lock` does. Others can read its `value`. */
  async elect<Result>(
    name: string,
    work: Work<Result>,
    options: LockOptions = {},
  ): Promise<Result> {
    this.checkLock("elect", work, options);
    return this.hold(pathWith("/v1/elections/", name), work, options);
  }

  /** The holder of the lock `name` and its waiters. It does not acquire the lock. */
  async lockQueue<Value = StoredValue>(
    name: string,
    options: CallOptions & SchemaOption<Value> = {},
  ): Promise<LockQueue<Value>> {
    this.calls.checkOptions("lockQueue", options);
    const send = ask({ path: pathWith("/v1/locks/", name) });
    const { data } = await this.calls.run(
      { repetition: "read", shape: isLockQueue, send },
      options,
    );
    const { schema } = options;
    const holder = data.holder && (await validatedItem(decodedItem(data.holder), schema));
    const waiting = await validatedItems(data.waiting.map(decodedItem), schema);
    return { ...data, holder, waiting } as LockQueue<Value>;
  }

  /**
   * Yields the present leader, then each new one; null while there is none. After an outage that
   * `onLost` was told of, it yields the present one again.
   */
  leaders<Value = StoredValue>(
    name: string,
    options: HearOptions & SchemaOption<Value> = {},
  ): AsyncGenerator<Leader<Value> | null, void, undefined> {
    const path = pathWith("/v1/elections/", name);
    const all = leavable(this.calls, "leaders", options, (calls, bounded) =>
      withSchema(
        leaders(calls, path, bounded),
        bounded.schema,
        async (leader, schema) => leader && validatedItem(leader, schema),
      ),
    );
    return all as AsyncGenerator<Leader<Value> | null, void, undefined>;
  }

  /** Committed entries, as the node asked has them. A `schema` validates the values of sets. */
  async log(options: LogOptions & SchemaOption<unknown> = {}): Promise<LogPage> {
    this.calls.checkOptions("log", options);
    const { from, limit } = options;
    const send = ask({ path: "/v1/log", query: { from, limit } });
    const { data } = await this.calls.run({ repetition: "read", shape: isLogPage, send }, options);
    // Nodes of the first version do not say whether an entry took effect.
    const items = data.items.map(({ reason = null, took_effect = null, ...item }) => ({
      ...decodedItem(item),
      took_effect,
      reason,
    }));
    for (const [index, item] of items.entries()) {
      if (item.command.startsWith("SET ")) items[index] = await validatedItem(item, options.schema);
    }
    return { ...data, items };
  }

  /** Every node's role, progress and health, as the node asked knows them. */
  async status(options: CallOptions = {}): Promise<StatusAnswer> {
    this.calls.checkOptions("status", options);
    const send = ask({ path: "/cluster/status" });
    return (await this.calls.run({ repetition: "read", shape: isStatusAnswer, send }, options))
      .data;
  }

  /** Transfers leadership to the voter `to`, or to the best one where it is null. */
  async transferLeadership(
    to: number | null = null,
    options: CallOptions = {},
  ): Promise<TransferAnswer> {
    this.calls.checkOptions("transferLeadership", options);
    const json = to === null ? {} : { to };
    const send = ask({ method: "POST", path: "/v1/cluster/transfer-leadership", json });
    const call = { repetition: "once", isLong: true, shape: isTransferAnswer, send } as const;
    return (await this.calls.run({ ...call, probe: "/readyz" }, options)).data;
  }

  /** Has the node asked take a snapshot now. */
  async snapshot(options: CallOptions = {}): Promise<SnapshotAnswer> {
    this.calls.checkOptions("snapshot", options);
    const send = ask({ method: "POST", path: "/v1/snapshot" });
    const call = { repetition: "repeatable", isLong: true, shape: isSnapshotAnswer, send } as const;
    return (await this.calls.run({ ...call, probe: "/livez" }, options)).data;
  }

  /**
   * Everything, as a file for `--restore`. A `timeoutMs` given here is for all of it; without one a
   * backup may take as long as it needs, once it has begun, but never be silent for 15 s.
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
    const send = ask({ path: pathOfKey(key), query: { consistency, revision } });
    const call = { repetition: "read", shape: aboutKey(key, isKeyValue), send } as const;
    try {
      const { data, response } = await this.calls.run(call, options);
      const item = decodedItem(data);
      const value = await validated(key, item.value, options.schema);
      return { item: { ...item, value }, staleness_ms: stalenessOf(response) };
    } catch (error) {
      if (!isClientError(error, "key_not_found")) throw error;
      return { item: null, staleness_ms: error.facts.staleness };
    }
  }

  /** Sends a write with its condition, and the key under which it happens once. */
  private async write<Data>(
    shape: Shape<Data>,
    request: ApiRequest,
    options: WriteOptions,
  ): Promise<Data> {
    const { ifRevision } = options;
    const idempotencyKey = options.idempotencyKey ?? this.calls.surroundings.drawIdempotencyKey();
    const headers = {
      ...request.headers,
      "idempotency-key": idempotencyKey,
      ...(ifRevision === 0 && { "if-none-match": "*" }),
      // Also what is no revision, such as NaN: the node refuses it, where no condition would write.
      ...(ifRevision !== undefined && ifRevision !== 0 && { "if-match": `"${ifRevision}"` }),
    };
    const send = ask({ ...request, headers });
    const call = { repetition: "repeatable", idempotencyKey, shape, send } as const;
    return (await this.calls.run(call, options)).data;
  }

  private checkLock(call: string, work: unknown, options: unknown): void {
    if (typeof work !== "function") {
      throw refused(`the second argument must be a function: ${call}(name, work, options)`);
    }
    this.calls.checkOptions(call, options);
  }

  private async hold<Result>(
    path: string,
    work: Work<Result>,
    options: LockOptions,
  ): Promise<Result> {
    const { key, lease, token } = await this.enter(path, options);
    const ends = options.signal === undefined ? [] : [options.signal];
    void guardLock(this.calls.apart(), { key, lease, token });
    let result: Result;
    try {
      result = await work(token, AbortSignal.any([lease.signal, ...ends]), key, lease);
      lease.assertKept();
    } catch (error) {
      // The work gets a signal that ends its calls when the lock is lost.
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
    const { surroundings } = this.calls;
    const renewedAtMs = surroundings.nowMs();
    const granted = await this.leases.grant(options.ttlMs ?? LEASE_TTL_MS_DEFAULT, options);
    return new Lease(surroundings, this.leases, granted, { outlastsOutages, renewedAtMs });
  }

  /**
   * Waits for a lock. An outage costs neither the wait nor the place in the queue; where the lease
   * has ended all the same, it gets a new one.
   */
  private async enter(path: string, options: LockOptions): Promise<Held> {
    const { surroundings } = this.calls;
    const { signal, waitMs = Number.POSITIVE_INFINITY } = options;
    let calls: Calls | null = null;
    const endsAtMs = surroundings.nowMs() + waitMs;
    let lease: Lease | null = null;
    for (let hasWaited = false; ; ) {
      try {
        const leftMs = () => Math.max(0, endsAtMs - surroundings.nowMs());
        // A single try is bounded like any other call, a wait by its own end.
        const timeoutMs = () => (waitMs === 0 ? options.timeoutMs : timeoutOfWait(leftMs()));
        const bounded = hasWaited ? { ...options, timeoutMs: timeoutMs() } : options;
        lease ??= await this.grant(bounded, { outlastsOutages: true });
        hasWaited = true;
        const wish = { ...options, timeoutMs: timeoutMs(), waitMs: leftMs() };
        // Begins with the node that has granted the lease: another one may hang.
        calls ??= this.calls.apart();
        const acquired = await acquire(calls, { lease, path }, wish);
        return { ...acquired, lease: await lease.afterWait(options) };
      } catch (error) {
        const isLost = isClientError(error, "lease_not_found");
        const hasTime = !signal?.aborted && surroundings.nowMs() < endsAtMs;
        const goesOn = hasTime && (isLost || (hasWaited && mayPass(error)));
        if (lease !== null && (isLost || !goesOn)) {
          await lease.abandon();
          lease = null;
        }
        if (!goesOn) throw error;
      }
      await pause(surroundings, surroundings.random() * REOPEN_MS_MAX, signal);
    }
  }
}

interface Held extends Acquired {
  readonly lease: Lease;
}
