/**
 * An application that keeps running while an operator follows the manual. Each of its parts repeats
 * one step, and remembers what the cluster has acknowledged. A failed call, a lost lease or a wrong
 * result is a fault, and stops that part.
 *
 *     await using application = await Application.start(client);
 *     …                              // a step of the procedure
 *     await application.progress();  // every part still works
 *     await application.verify();    // nothing was lost or doubled
 */
import { expect } from "bun:test";
import { ok } from "node:assert";
import { once } from "node:events";
import type { Client } from "../../../../src/client/index";
import { EVENT_MS_MAX } from "../../../support/timeouts";
import { until } from "../../../support/until";
import { pause } from "../../harness/deadline";

const STEP_PAUSE_MS = 50;
/** Longer than any test. */
export const HOUR_MS = 3_600_000;
export const CONCURRENCY = 4;

/** A part outlives the application's client, which changes with each deployment. */
interface Part {
  /** Starts the background work, which `running` ends. */
  open?(client: Client, running: AsyncDisposableStack): Promise<void>;
  step(client: Client): Promise<void>;
  /** Compares the stored data with what was acknowledged. */
  check?(client: Client): Promise<void>;
}

function same(actual: unknown, expected: unknown, what: string): void {
  const [found, wanted] = [actual, expected].map((value) => JSON.stringify(value));
  ok(found === wanted, `${what} is ${found} instead of ${wanted}`);
}

function none(names: readonly string[], what: string): void {
  ok(names.length === 0, `${names.length} ${what}, such as ${names[0]}`);
}

/** Repeats each increment one step later, as a caller does that has missed the response. */
class Counter implements Part {
  #count = 0;
  #lastKey = "";

  constructor(readonly key: string) {}

  async step(client: Client) {
    const increment = () => client.increment(this.key, { idempotencyKey: this.#lastKey });
    if (this.#count > 0) same(await increment(), this.#count, "the result of a repeat");
    this.#lastKey = crypto.randomUUID();
    same(await increment(), ++this.#count, "the result of an increment");
  }

  async check(client: Client) {
    same((await client.get(this.key))?.value, this.#count, "the stored count");
  }
}

/** Logs a user in at each step, and the oldest one out at every second step. */
class Sessions implements Part {
  readonly #active: string[] = [];
  #logins = 0;

  constructor(readonly prefix: string) {}

  async step(client: Client) {
    const key = `${this.prefix}${++this.#logins}`;
    await client.set(key, "user", { ttlMs: HOUR_MS });
    this.#active.push(key);
    if (this.#logins % 2 === 0) await client.delete(this.#active.shift());
  }

  async check(client: Client) {
    const stored = await Array.fromAsync(client.list({ prefix: this.prefix }));
    const keys = stored.map(({ key }) => key);
    const lost = this.#active.filter((key) => !keys.includes(key));
    const back = keys.filter((key) => !this.#active.includes(key));
    const eternal = stored.filter((item) => !item.expires_in_ms).map(({ key }) => key);
    const counts = { lost: lost.length, back: back.length, withoutTtl: eternal.length };
    same(counts, { lost: 0, back: 0, withoutTtl: 0 }, "the count of wrong sessions");
  }
}

/** Adds ready and delayed jobs, which its worker must complete once. */
class Jobs implements Part {
  /** While this is set, a handler runs until its signal is aborted. */
  areStalled = false;
  /** The delay of each job that was added. */
  readonly #delaysMs = new Map<string, number>();
  /** The jobs whose handler has finished its work, and those that its worker has completed. */
  readonly #handled = new Set<string>();
  readonly #completed = new Set<string>();
  readonly #repeated: string[] = [];
  #lastId = 0;

  constructor(readonly name: string) {}

  async open(client: Client, running: AsyncDisposableStack) {
    const handle = async ({ id }, signal: AbortSignal) => {
      if (this.#completed.has(id)) this.#repeated.push(id);
      if (this.areStalled) await once(signal, "abort");
      await pause(10);
      if (!signal.aborted) this.#handled.add(id);
    };
    const onEvent = ({ job, type }) => type === "completed" && this.#completed.add(job.id);
    const worker = await client
      .queue(this.name)
      .work(handle, { concurrency: CONCURRENCY, onEvent });
    running.defer(() => worker.close({ timeoutMs: this.areStalled ? 0 : EVENT_MS_MAX }));
  }

  async add(client: Client, delaysMs: readonly number[]) {
    const jobs = delaysMs.map((delayMs) => ({ id: `job-${++this.#lastId}`, value: 0, delayMs }));
    await client.queue(this.name).addMany(jobs);
    for (const { delayMs, id } of jobs) this.#delaysMs.set(id, delayMs);
  }

  step(client: Client) {
    return this.add(client, [0, 100, HOUR_MS]);
  }

  async check(client: Client) {
    const queue = client.queue(this.name);
    const ids = [...this.#delaysMs.keys()];
    const later = ids.filter((id) => this.#delaysMs.get(id) === HOUR_MS);
    const undone = new Set(ids).difference(new Set(later));
    // A worker that loses its lease during a completion cannot report it, so the cluster decides.
    const isDone = async (id: string) =>
      this.#completed.has(id) || (this.#handled.has(id) && (await queue.get(id)) === null);
    const isDrained = async () => {
      for (const id of undone) if (await isDone(id)) undone.delete(id);
      return undone.size === 0;
    };
    await until(isDrained, { intervalMs: STEP_PAUSE_MS, retriesErrors: true }).catch(() => {});
    none([...undone], "due jobs were never completed");
    none(this.#repeated, "jobs ran again after their completion");
    const results = await Promise.all(later.map((id) => queue.cancel(id)));
    const missing = later.filter((_, at) => !results[at]);
    none(missing, "delayed jobs could not be canceled");
    const { active, dead, delayed, ready } = await queue.counts();
    same(active + dead + delayed + ready, 0, "the number of remaining jobs");
  }
}

/** Changes a flag, and expects its mirror to report exactly that change. */
class Flags implements Part {
  #mirror;
  #version = 0;
  readonly #seen: unknown[] = [];

  constructor(readonly prefix: string) {}

  async open(client: Client, running: AsyncDisposableStack) {
    this.#mirror = running.use(await client.mirror(this.prefix));
    this.#mirror.onChange((changes) => this.#seen.push(...changes.map(({ value }) => value)));
  }

  async step(client: Client) {
    const { revision } = await client.set(`${this.prefix}version`, ++this.#version);
    await this.#mirror.waitFor(revision, { timeoutMs: EVENT_MS_MAX });
    same(this.#seen.splice(0), [this.#version], "the list of changes");
  }
}

/** Stays registered. A key that had expired in between would have another revision. */
class Presence implements Part {
  #revision = 0;

  constructor(readonly key: string) {}

  async open(client: Client, running: AsyncDisposableStack) {
    running.use(await client.register(this.key, "10.0.0.5:80"));
    this.#revision = (await client.get(this.key)).mod_revision;
  }

  async step(client: Client) {
    same((await client.get(this.key))?.mod_revision, this.#revision, "the key's revision");
  }
}

/** Two contenders read a total and write it back under a lock, so one of them usually waits. */
class Total implements Part {
  #total = 0;
  #lastToken = 0;

  constructor(readonly key: string) {}

  async step(client: Client) {
    const add = async (token: number) => {
      ok(token > this.#lastToken, `the fencing token ${token} follows ${this.#lastToken}`);
      this.#lastToken = token;
      const value = (await client.get<number>(this.key))?.value ?? 0;
      await pause(STEP_PAUSE_MS);
      await client.set(this.key, value + 1);
      this.#total++;
    };
    const contend = () => client.lock(`${this.key}-lock`, add);
    await Promise.all([contend(), contend()]);
  }

  async check(client: Client) {
    same((await client.get(this.key))?.value, this.#total, "the total");
  }
}

/** Queues need the new level, so until it rises, `client` uses those of the previous release. */
export const withQueuesOf = (released: Client, client: Client): Client =>
  Object.assign(client, { queue: released.queue.bind(released) });

export class Application implements AsyncDisposable {
  readonly jobs: Jobs;
  readonly #parts: [name: string, part: Part][];
  /** The completed steps of each part that has had no fault. */
  readonly #steps: Map<string, number>;
  readonly #faults: string[] = [];
  #running = new AsyncDisposableStack();
  #stopSteps = async () => {};
  #client: Client;

  private constructor(prefix: string) {
    this.jobs = new Jobs(`${prefix}jobs`);
    this.#parts = Object.entries({
      counter: new Counter(`${prefix}counter`),
      sessions: new Sessions(`${prefix}sessions/`),
      queue: this.jobs,
      mirror: new Flags(`${prefix}flags/`),
      registration: new Presence(`${prefix}instances/web`),
      lock: new Total(`${prefix}total`),
    });
    this.#steps = new Map(this.#parts.map(([name]) => [name, 0]));
  }

  /** Starts the application, with all its keys under `prefix`. */
  static async start(client: Client, prefix = "app/"): Promise<Application> {
    const application = new Application(prefix);
    await application.deploy(client);
    return application;
  }

  /** Restarts the application with a client that has other endpoints or credentials. */
  async deploy(client: Client): Promise<void> {
    await this.stop();
    this.#client = client;
    this.#running = new AsyncDisposableStack();
    for (const [, part] of this.#parts) await part.open?.(this.#client, this.#running);
    let isOver = false;
    const loops = this.#parts.map(async ([name, part]) => {
      while (!isOver && this.#steps.has(name)) {
        await this.#attempt(name, () => part.step(this.#client));
        await pause(STEP_PAUSE_MS);
      }
    });
    this.#stopSteps = async () => {
      isOver = true;
      await Promise.all(loops);
    };
    await this.progress();
  }

  /** Adds one job for each delay. */
  addJobs(delaysMs: readonly number[]): Promise<void> {
    return this.jobs.add(this.#client, delaysMs);
  }

  /** Waits until each part has started and completed another step, or has failed. */
  async progress(): Promise<void> {
    for (const [name, before] of [...this.#steps]) {
      const hasAdvanced = () => (this.#steps.get(name) ?? Infinity) >= before + 2;
      await until(hasAdvanced, { intervalMs: 10, what: `the application's ${name} to advance` });
    }
  }

  /** Stops the application, and fails the test with all faults. */
  async verify(): Promise<void> {
    await this.progress();
    await this.#stopSteps();
    for (const [name, part] of this.#parts) {
      await this.#attempt(name, async () => part.check?.(this.#client));
    }
    await this.stop();
    expect(this.#faults.splice(0)).toEqual([]);
  }

  /** Shuts down gracefully. `deploy` starts the application again. */
  async stop(): Promise<void> {
    await this.#stopSteps();
    await this.#running.disposeAsync();
  }

  /** If the test has failed before `verify`, the faults may explain why. */
  async [Symbol.asyncDispose](): Promise<void> {
    for (const fault of this.#faults) console.error(fault);
    await this.stop().catch(console.error);
  }

  async #attempt(name: string, work: () => Promise<void>): Promise<void> {
    try {
      await work();
      if (this.#steps.has(name)) this.#steps.set(name, this.#steps.get(name) + 1);
    } catch (error) {
      this.#faults.push(`${name}: ${error.message}`);
      this.#steps.delete(name);
    }
  }
}
