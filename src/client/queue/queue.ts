/** A job queue with at-least-once delivery, built from keys, leases and watches. */

import { type StandardSchema, validated } from "../arguments/schema";
import { parseValue, storable } from "../arguments/storable";
import type { CallOptions } from "../http/call";
import { invalidRequestError } from "../http/error-mapping";
import { readPage } from "../keys/pages";
import { COUNT_ONLY } from "../keys/revision-reader";
import type { Storable, StoredValue } from "../model/values";
import { prefixAccess } from "../order/lines";
import { ClaimStore } from "./claims";
import { JobStore } from "./jobs";
import {
  type AddOptions,
  type AddResult,
  checkedId,
  checkedQueueName,
  type JobHandler,
  jobSettings,
  type WorkerOptions,
} from "./options";
import type { Folder, QueueClient } from "./store";
import { QueueWorker } from "./worker";

/** The number of jobs in each state, at one revision. */
export interface QueueCounts {
  /** Jobs that were added without a delay and wait for a worker. */
  readonly ready: number;
  /** Jobs with a delay or a backoff that no worker has claimed, even if they are due. */
  readonly delayed: number;
  /** Claimed jobs, including those of dead workers until another worker releases them. */
  readonly active: number;
  readonly dead: number;
}

/** A job that has used up its attempts. */
export interface DeadLetter {
  readonly id: string;
  /** The value as it is stored. It is not validated, because it may be why the job failed. */
  readonly value: StoredValue;
  readonly attempts: number;
  /** The message of the last error, up to 1,000 characters. */
  readonly error: string;
  /** The wall time of the last failure, in ms since the epoch. */
  readonly failedAtMs: number;
}

/** A queue, whose keys are under `name/`. It holds no resources, so it needs no closing. */
export class Queue<Value = StoredValue, Input = Value> {
  /** The jobs that have used up their attempts. */
  readonly deadLetters: DeadLetters;
  /** @internal */
  private readonly store: JobStore;

  /** @internal */
  constructor(
    client: QueueClient,
    readonly name: string,
    private readonly schema: StandardSchema<Value> | undefined,
  ) {
    this.store = new JobStore(client, checkedQueueName(name));
    this.deadLetters = new DeadLetters(this.store);
  }

  /**
   * Adds a job. `added` is false if the queue already has a job with the given `id`.
   *
   * @example
   * const { id } = await client.queue("mail").add({ to: "ann" }, { delayMs: 60_000 });
   */
  async add(value: Input & Storable<Input>, options: AddOptions = {}): Promise<AddResult> {
    const { calls } = this.store.client;
    calls.checkOptions("queue.add", options);
    const { signal, timeoutMs } = options;
    const { delayMs, id } = jobSettings(options, calls.runtime);
    const stored = storable(value);
    const { schema, store } = this;
    const validate =
      schema && (() => validated(store.key("jobs", id), parseValue(stored), schema, "not_applied"));
    return { id, added: await store.add(id, stored, delayMs, { signal, timeoutMs }, validate) };
  }

  /**
   * Starts a worker, which calls `handler` for each job until it is closed. A job can run more than
   * once, so make the handler idempotent.
   *
   * @example
   * const worker = await client.queue("mail").work((job) => console.log(job.value), {
   *   concurrency: 4,
   * });
   * await worker.close();
   */
  async work(handler: JobHandler<Value>, options: WorkerOptions = {}): Promise<QueueWorker> {
    if (typeof handler !== "function") {
      throw invalidRequestError("the first argument must be a function: work(handler, options)");
    }
    this.store.client.calls.checkOptions("queue.work", options);
    const { schema, store } = this;
    const validating: JobHandler<StoredValue> = async (job, signal) => {
      const value = await validated(store.key("jobs", job.id), job.value, schema);
      return handler({ ...job, value }, signal);
    };
    return new QueueWorker(new ClaimStore(store.client, store.name), validating, options).start(
      options,
    );
  }

  /**
   * Returns the number of jobs in each state.
   *
   * @example
   * const { ready, delayed, active, dead } = await client.queue("mail").counts();
   */
  async counts(options: CallOptions = {}): Promise<QueueCounts> {
    const { store } = this;
    const { calls, keyCalls } = store.client;
    calls.checkOptions("queue.counts", options);
    const bounds = { signal: options.signal, timeoutMs: options.timeoutMs };
    const read = (folder: Folder, revision?: number) =>
      keyCalls.read([prefixAccess(`${store.name}/`)], { ...bounds, revision }, (left) =>
        readPage(calls, { ...left, ...COUNT_ONLY, prefix: store.key(folder) }),
      );
    const { count: ready = 0, revision } = await read("ready");
    // Revision 0 is an empty store, and cannot be requested.
    const count = async (folder: Folder) => revision && ((await read(folder, revision)).count ?? 0);
    const rest = await Promise.all([count("delayed"), count("active"), count("dead")]);
    return { ready, delayed: rest[0], active: rest[1], dead: rest[2] };
  }
}

/** The jobs of a queue that have used up their attempts. They stay until they are resolved. */
export class DeadLetters {
  /** @internal */
  constructor(private readonly store: JobStore) {}

  /**
   * Iterates over the dead letters, ordered by ID.
   *
   * @example
   * const letters = await Array.fromAsync(client.queue("mail").deadLetters.list());
   * console.log(letters.map(({ id, error }) => `${id}: ${error}`));
   */
  async *list(options: CallOptions = {}): AsyncGenerator<DeadLetter, void, undefined> {
    const { store } = this;
    store.client.calls.checkOptions("deadLetters", options);
    const bounds = { signal: options.signal, timeoutMs: options.timeoutMs };
    const prefix = store.key("dead");
    for await (const item of store.list({ ...bounds, prefix })) {
      const id = item.key.slice(prefix.length);
      const job = await store.client.get(store.key("jobs", id), bounds);
      // The job may have been removed, or added again, since the listing began.
      if (job === null || job.mod_revision > item.mod_revision) continue;
      const { attempts, error, failedAtMs } = Object(item.value);
      yield { id, value: job.value, attempts, error, failedAtMs };
    }
  }

  /**
   * Puts a dead letter at the end of the queue, with all its attempts. Returns false if there is no
   * dead letter with this ID.
   *
   * @example
   * await client.queue("mail").deadLetters.retry("welcome-ann");
   */
  retry(id: string, options: CallOptions = {}): Promise<boolean> {
    return this.resolve(id, "retry", options);
  }

  /**
   * Deletes a dead letter. Returns false if there is none with this ID.
   *
   * @example
   * await client.queue("mail").deadLetters.remove("welcome-ann");
   */
  remove(id: string, options: CallOptions = {}): Promise<boolean> {
    return this.resolve(id, "remove", options);
  }

  private async resolve(id: string, action: "retry" | "remove", options: CallOptions) {
    this.store.client.calls.checkOptions("deadLetters", options);
    const { signal, timeoutMs } = options;
    return this.store.resolveDead(checkedId(id), action, { signal, timeoutMs });
  }
}
