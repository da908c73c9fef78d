/**
 * The keys of a queue, and the transactions that move a job between its states.
 *
 *     jobs/ID              the job's value, which is written once
 *     ready/POSITION/ID    the job waits for a worker
 *     delayed/POSITION/ID  the job waits for the time in POSITION
 *     active/WORKER/ID     the job is claimed; the key's `mod_revision` is the fencing token
 *     dead/ID              the job has used up its attempts
 *     workers/WORKER       exists as long as the worker's lease
 *
 * A job has exactly one state key. Each move requires the `mod_revision` of that key and deletes
 * it, so a move happens at most once and can be repeated after an unknown outcome. No key of a job
 * has a lease, so a crash loses none. A claim is valid while its worker's key exists, and a worker
 * ID is never used again.
 */

import type { PageOptions } from "../arguments/options";
import type { Calls } from "../calls/calls";
import type { Lease } from "../coordination/renewed-lease";
import type { CallOptions } from "../http/call";
import type { KeyCalls } from "../keys/key-calls";
import { pages, readPage } from "../keys/pages";
import type { QUEUE_FOLDERS } from "../keys/queue-keys";
import type { Condition, InputValue, Operation, Txn } from "../keys/txn";
import { isClientError } from "../model/errors";
import type { EventOptions } from "../model/events";
import type { KeyValue, ListedKey, TxnAnswer } from "../model/responses";

/** What the queues of a client use of it. */
export interface QueueClient {
  readonly calls: Calls;
  readonly keyCalls: KeyCalls;
  /** These two take no turn, because workers rely on conditions and must not delay other calls. */
  readonly get: (key: string, options: CallOptions) => Promise<KeyValue | null>;
  readonly txn: (txn: Txn, options: CallOptions) => Promise<TxnAnswer>;
  readonly lease: (options: LeaseOptions) => Promise<Lease>;
  /** Orders the jobs that this client adds within one millisecond. */
  sequence: number;
}
type LeaseOptions = CallOptions & EventOptions & { readonly ttlMs?: number | undefined };

export type Folder = (typeof QUEUE_FOLDERS)[number];

/** A job's state key as it was read. */
export interface Entry {
  readonly id: string;
  readonly key: string;
  readonly revision: number;
  /** How often the job has been claimed. */
  readonly attempts: number;
  /** Whether the job may be what killed its last worker. */
  readonly isSuspect: boolean;
}

/** A job that is ready or delayed. */
export interface WaitingEntry extends Entry {
  /** Sorts by the time at which the job was added or is due. */
  readonly position: string;
  /** The wall time from which the job may run. It is 0 for a job without a delay. */
  readonly dueAtMs: number;
}

/** A claimed job. */
export interface Claim extends Entry {
  readonly worker: string;
}

/** What becomes of a job when its claim ends. */
export type Disposition =
  | { readonly type: "completed" }
  | { readonly type: "failed"; readonly delayMs: number; readonly isSuspect: boolean }
  | { readonly type: "dead"; readonly error: string };

const TIME_DIGITS = 15;
const SEQUENCE_DIGITS = 9;
const POSITION = new RegExp(`^\\d{${TIME_DIGITS + SEQUENCE_DIGITS}}$`);
const ERROR_LENGTH_MAX = 1_000;

export class QueueStore {
  constructor(
    readonly client: QueueClient,
    readonly name: string,
  ) {}

  /** Returns a key of the queue, or the prefix of a folder. */
  key(folder: Folder, rest = ""): string {
    return `${this.name}/${folder}/${rest}`;
  }

  /** Returns false if a job with this ID exists. */
  async add(
    id: string,
    value: InputValue,
    delayMs: number,
    options: CallOptions,
    validate?: () => Promise<unknown>,
  ) {
    const key = this.key("jobs", id);
    const then = [{ set: key, value }, this.enqueue(id, delayMs)];
    const txn = { if: [{ key, exists: false }], then };
    return (await this.client.keyCalls.txn(txn, options, validate)).succeeded;
  }

  /** Returns the operation that makes a job ready, or delayed. */
  enqueue(id: string, delayMs: number, state = { attempts: 0 }) {
    const { client } = this;
    const atMs = Math.max(0, Math.ceil(client.calls.runtime.wallMs() + delayMs));
    client.sequence = (client.sequence + 1) % 10 ** SEQUENCE_DIGITS;
    const position =
      `${atMs}`.padStart(TIME_DIGITS, "0") + `${client.sequence}`.padStart(SEQUENCE_DIGITS, "0");
    const key = this.key(delayMs > 0 ? "delayed" : "ready", `${position}/${id}`);
    return { set: key, value: state };
  }

  /** Returns the first `limit` ready jobs and the first `limit` delayed ones, by position. */
  async readHead(limit: number, options: CallOptions) {
    const folders = ["ready", "delayed"] as const;
    const then = folders.map((folder) => ({ list: this.key(folder), limit }));
    const { results, revision } = await this.client.txn({ then }, options);
    const entries = folders.flatMap((folder, index) =>
      (results?.[index]?.items ?? []).flatMap((item): WaitingEntry[] => {
        const [position, entry] = this.parse(folder, item);
        if (entry === null || !POSITION.test(position)) return [];
        const dueAtMs = folder === "ready" ? 0 : Number(position.slice(0, TIME_DIGITS));
        return [{ ...entry, position, dueAtMs }];
      }),
    );
    entries.sort((left, right) => (left.position < right.position ? -1 : 1));
    return { entries, revision };
  }

  /** Adds a worker, whose claims are valid until `lease` ends. */
  async join(worker: string, lease: string, options: CallOptions): Promise<void> {
    const then = [{ set: this.key("workers", worker), value: null, lease }];
    await this.client.txn({ then }, options);
  }

  /**
   * Claims the jobs that no other worker has taken. Returns null if the worker's key is gone. A
   * repeated call also returns the claims that an earlier call made.
   */
  async claim(worker: string, entries: readonly Entry[], options: CallOptions) {
    const then = entries.flatMap((entry): Operation[] => {
      const key = this.key("active", `${worker}/${entry.id}`);
      const move = [{ delete: entry.key }, { set: key, value: { attempts: entry.attempts + 1 } }];
      return [{ if: [isUnchanged(entry)], then: move }, { get: key }];
    });
    for (;;) {
      const txn = { if: [this.isAlive(worker)], then };
      const { results, succeeded } = await this.client.txn(txn, options);
      if (!succeeded) return null;
      // The response to a retry has no results if its revision was compacted.
      if (results !== null) return results.flatMap(({ item }) => (item ? this.claimOf(item) : []));
    }
  }

  /** Returns the conditions that hold as long as a claim is valid. */
  conditionsOf(claim: Claim): readonly Condition[] {
    return [isUnchanged(claim), this.isAlive(claim.worker)];
  }

  /** Ends a claim. Returns false if the worker has lost it. */
  async finish(claim: Claim, disposition: Disposition, options: CallOptions): Promise<boolean> {
    const then = this.dispose(claim, disposition);
    const txn = { if: this.conditionsOf(claim), then };
    try {
      if ((await this.client.txn(txn, options)).succeeded) return true;
    } catch (error) {
      const canShorten = disposition.type === "dead" && disposition.error !== "";
      if (!canShorten || !isClientError(error, "too_large")) throw error;
      // A low `--max-request-bytes` must not leave the job active forever.
      const length = Math.min(disposition.error.length, ERROR_LENGTH_MAX) >> 1;
      return this.finish(
        claim,
        { ...disposition, error: disposition.error.slice(0, length) },
        options,
      );
    }
    // While a worker's key exists, only that worker ends its claims. An earlier call has done so.
    return (await this.client.txn({ if: [this.isAlive(claim.worker)] }, options)).succeeded;
  }

  /** Returns the claims of dead workers: of `worker`, or of all if it is null. */
  async readOrphans(worker: string | null, options: CallOptions): Promise<readonly Claim[]> {
    const prefix = this.key("active", worker === null ? "" : `${worker}/`);
    const claims: Claim[] = [];
    for await (const item of this.list({ ...options, prefix })) claims.push(...this.claimOf(item));
    if (worker !== null || claims.length === 0) return claims;
    // The workers are read last, so that one that has just joined does not appear dead.
    const alive = new Set<string>();
    for await (const { key } of this.list({ ...options, prefix: this.key("workers") })) {
      alive.add(key);
    }
    return claims.filter((claim) => !alive.has(this.key("workers", claim.worker)));
  }

  /** Ends the claim of a dead worker. Returns false if another worker has done so. */
  async recover(claim: Claim, disposition: Disposition, options: CallOptions): Promise<boolean> {
    const isDead = { key: this.key("workers", claim.worker), exists: false };
    const txn = { if: [isUnchanged(claim), isDead], then: this.dispose(claim, disposition) };
    return (await this.client.txn(txn, options)).succeeded;
  }

  /** Makes a dead job ready again, or deletes it. Returns false if no such job is dead. */
  async resolveDead(id: string, action: "retry" | "remove", options: CallOptions) {
    const key = this.key("dead", id);
    const next = action === "retry" ? this.enqueue(id, 0) : { delete: this.key("jobs", id) };
    const txn = { if: [{ key, exists: true }], then: [{ delete: key }, next] };
    return (await this.client.keyCalls.txn(txn, options)).succeeded;
  }

  /** Iterates over all pages of a listing. */
  async *list(options: PageOptions): AsyncGenerator<ListedKey, void, undefined> {
    const { calls } = this.client;
    for await (const items of pages((cursor) => readPage(calls, { ...options, cursor }))) {
      yield* items;
    }
  }

  private isAlive(worker: string): Condition {
    return { key: this.key("workers", worker), exists: true };
  }

  private dispose(claim: Claim, disposition: Disposition): readonly Operation[] {
    const { id, attempts } = claim;
    const release = { delete: claim.key };
    if (disposition.type === "completed") return [release, { delete: this.key("jobs", id) }];
    if (disposition.type === "failed") {
      const state = { attempts, ...(disposition.isSuspect && { suspect: true }) };
      return [release, this.enqueue(id, disposition.delayMs, state)];
    }
    const error = disposition.error.slice(0, ERROR_LENGTH_MAX).toWellFormed();
    const failedAtMs = Math.floor(this.client.calls.runtime.wallMs());
    return [release, { set: this.key("dead", id), value: { attempts, error, failedAtMs } }];
  }

  private claimOf(item: ListedKey): Claim[] {
    const [worker, entry] = this.parse("active", item);
    return entry === null ? [] : [{ ...entry, worker }];
  }

  /** Splits a key `FOLDER/PART/ID`. The entry is null for a key that no queue has written. */
  private parse(folder: Folder, item: ListedKey): [part: string, entry: Entry | null] {
    const { key, mod_revision: revision } = item;
    const [part = "", ...rest] = key.slice(this.key(folder).length).split("/");
    const { attempts, suspect } = Object(item.value);
    const isEntry = rest.length > 0 && Number.isSafeInteger(attempts);
    const entry = { id: rest.join("/"), key, revision, attempts, isSuspect: suspect === true };
    return [part, isEntry ? entry : null];
  }
}

const isUnchanged = ({ key, revision }: Entry): Condition => ({ key, mod_revision: revision });
