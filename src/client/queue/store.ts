/**
 * The keys of a queue. `jobs.ts` and `claims.ts` have the transactions that move a job.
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
import type { Condition, Txn } from "../keys/txn";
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

export const TIME_DIGITS = 15;
const SEQUENCE_DIGITS = 9;
export const POSITION = new RegExp(`^\\d{${TIME_DIGITS + SEQUENCE_DIGITS}}$`);

export class QueueStore {
  constructor(
    readonly client: QueueClient,
    readonly name: string,
  ) {}

  /** Returns a key of the queue, or the prefix of a folder. */
  key(folder: Folder, rest = ""): string {
    return `${this.name}/${folder}/${rest}`;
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

  /** Iterates over all pages of a listing. */
  async *list(options: PageOptions): AsyncGenerator<ListedKey, void, undefined> {
    const { calls } = this.client;
    for await (const items of pages((cursor) => readPage(calls, { ...options, cursor }))) {
      yield* items;
    }
  }

  /** Splits a key `FOLDER/PART/ID`. The entry is null for a key that no queue has written. */
  parse(folder: Folder, item: ListedKey): [part: string, entry: Entry | null] {
    const { key, mod_revision: revision } = item;
    const [part = "", ...rest] = key.slice(this.key(folder).length).split("/");
    const { attempts, suspect } = Object(item.value);
    const isEntry = rest.length > 0 && Number.isSafeInteger(attempts);
    const entry = { id: rest.join("/"), key, revision, attempts, isSuspect: suspect === true };
    return [part, isEntry ? entry : null];
  }
}

export const isUnchanged = ({ key, revision }: Entry): Condition => ({
  key,
  mod_revision: revision,
});
