/**
 * One call of `add` or `addMany`. It divides its jobs among as many writes as the limits require.
 *
 * A repeat of a failed call continues at the write in its receipt (`receipt.ts`). Each write has
 * one idempotency key in all repeats, so it is applied at most once, however often and wherever the
 * call is repeated.
 */
import { utf8Length } from "../../base/bytes";
import { JOBS_PER_REQUEST_MAX } from "../../model/job-operations";
import { storable } from "../arguments/storable";
import { errorOfRepeat } from "../calls/repeats";
import { isCached } from "../calls/retry-state";
import { invalidRequestError } from "../http/error-mapping";
import { explainOldNode } from "../keys/old-nodes";
import { isJson, valueMembers } from "../keys/txn";
import { BalsaError, type ClientError, isClientError } from "../model/errors";
import { JsonText, type NewValue } from "../model/values";
import { type AddResult, type JobOptions, jobSettings } from "./options";
import { formatReceipt, keyAfter, parseReceipt, type Receipt, randomIdOf } from "./receipt";
import type { QueueRef } from "./requests";

export interface EncodedJob {
  /** Null if the node chooses it. */
  readonly id: string | null;
  readonly value: NewValue;
  readonly json: string;
  /** What it takes of a write. */
  readonly bytes: number;
}

/** Checks a job, and encodes it at once, so that the caller may change its value afterwards. */
export function encodeJob(options: JobOptions, given: unknown): EncodedJob {
  const { delayMs, id, once, onceMs, priority } = jobSettings(options);
  const value = storable(given);
  // Invalid JSON could change the jobs of other calls in the same write.
  if (value instanceof JsonText && !isJson(value)) {
    throw invalidRequestError("the value of the job is not valid JSON");
  }
  let json = `{${valueMembers(value)}`;
  if (id !== null) json += `,"id":${JSON.stringify(id)}`;
  if (delayMs > 0) json += `,"delay":"${delayMs}ms"`;
  if (priority > 0) json += `,"priority":${priority}`;
  if (once) json += onceMs === undefined ? ',"once":true' : `,"once":"${Math.ceil(onceMs)}ms"`;
  return { id, value, json: `${json}}`, bytes: utf8Length(json) + 2 };
}

/** A larger write would delay others. nginx accepts 1 MiB by default. */
const WRITE_BYTES_MAX = 512 * 1024;

/** Returns how many bytes of jobs one write can have. A larger job is sent alone. */
export function writeBytesMax({ calls, name }: QueueRef): number {
  const announced = calls.supportOf().announcement?.requestBytesMax ?? WRITE_BYTES_MAX;
  return Math.max(0, Math.min(WRITE_BYTES_MAX, announced - utf8Length(name)));
}

/** Names the write that a repeat sends. A first call has cheaper keys. */
export type Repeated = Pick<Receipt, "index" | "key">;

/** Sends one write, and returns a result for each of its jobs. */
export type AddWrite = (
  jobs: readonly EncodedJob[],
  repeated: Repeated | null,
) => Promise<readonly AddResult[]>;

export class AddCall {
  /** The jobs to send. Of several with one ID, that is only the first. */
  readonly jobs: readonly EncodedJob[];
  /** Unique to the call and its repeats. */
  readonly seed: string;
  /** The ID of each given job, if there are several. */
  private readonly ids: readonly string[] = [];
  /** The results of the first `jobs`. */
  private readonly results: AddResult[] = [];
  private readonly bytesMax: number = 0;
  private jobsMax: number;
  private repeated: Repeated | null;

  /** Throws if `idempotencyKey` is not a receipt of this call. */
  constructor(
    private readonly queue: QueueRef,
    readonly given: readonly EncodedJob[],
    idempotencyKey: string | null,
  ) {
    const receipt =
      idempotencyKey === null ? null : parseReceipt(idempotencyKey, queue.name, textsOf(given));
    this.repeated = receipt;
    this.seed = receipt?.seed ?? queue.calls.runtime.drawIdempotencyKey();
    this.jobsMax = receipt?.jobsMax ?? JOBS_PER_REQUEST_MAX;
    this.jobs = given;
    if (given.length === 1) return;

    this.bytesMax = receipt?.bytesMax ?? writeBytesMax(queue);
    // A repeat also returns the IDs of the earlier writes, so the node cannot choose them.
    const named = given.map((job, index) => withId(job, job.id ?? randomIdOf(this.seed, index)));
    const seen = new Set<string>();
    this.ids = named.map(({ id }) => id);
    const distinct = named.filter(({ id }) => !seen.has(id) && seen.add(id));
    this.jobs = distinct;
    for (const [at, { id }] of distinct.slice(0, receipt?.added.length ?? 0).entries()) {
      this.results.push({ id, added: receipt?.added[at] === true });
    }
  }

  get isRepeat(): boolean {
    return this.repeated !== null;
  }

  get fitsOneWrite(): boolean {
    return this.countFitting() === this.jobs.length;
  }

  /** Returns a result for each given job. Pass what it throws to `errorOf`. */
  async send(write: AddWrite): Promise<AddResult[]> {
    const { ids, jobs, results } = this;
    while (results.length < jobs.length) await this.sendNext(write);
    if (jobs.length === this.given.length) return results;
    const added = new Set(results.filter((result) => result.added).map(({ id }) => id));
    return ids.map((id) => ({ id, added: added.delete(id) }));
  }

  /**
   * Returns the error of the whole call, with the receipt that continues it. `index` is that of its
   * job in a shared write.
   */
  errorOf(thrown: unknown, index?: number): unknown {
    if (!isClientError(thrown) || thrown.code === "invalid_value") return thrown;
    const { queue, repeated, results } = this;
    const cause = explainOldNode(queue.calls, thrown);
    const { code, facts } = repeated === null ? cause : errorOfRepeat(cause, repeated.key);
    const count = results.filter(({ added }) => added).length;
    if (count === 0 && facts.idempotencyKey === undefined) return new BalsaError(code, facts);

    const keyInDoubt = facts.outcome === "unknown" ? facts.idempotencyKey : undefined;
    const next = repeated ?? (keyInDoubt ? { key: keyInDoubt, index } : this.writeAfter(""));
    const { bytesMax, jobsMax, seed } = this;
    const receipt = { ...next, added: results.map(({ added }) => added), bytesMax, jobsMax, seed };
    const idempotencyKey = formatReceipt(receipt, queue.name, textsOf(this.given));
    // `not_applied` would invite adding those again, and `unknown` a loop of hopeless repeats.
    const isHopeless = facts.outcome === null || code === "idempotency_mismatch";
    const partial = count > 0 && {
      detail: `${facts.detail}; ${count} of the jobs had been added before`,
      outcome: repeated !== null && isHopeless ? null : ("unknown" as const),
      retryable: false,
    };
    const error = new BalsaError(code, { ...facts, ...partial, idempotencyKey });
    queue.keyCalls.sessions.repeats.recordFailure(error);
    return error;
  }

  /**
   * A node may have a lower limit than the client knows, so a write that is too large is halved. A
   * repeat also does so after a mismatch, because another one may have halved this write.
   */
  private async sendNext(write: AddWrite): Promise<void> {
    const { repeated, results } = this;
    let tooLarge: ClientError | null = null;
    const fitting = this.countFitting();
    for (let count = fitting; ; count >>= 1) {
      try {
        const jobs = this.jobs.slice(results.length, results.length + count);
        results.push(...(await write(jobs, repeated)));
        if (count < fitting) this.jobsMax = count;
        this.repeated = repeated && this.writeAfter(repeated.key);
        return;
      } catch (error) {
        if (!isClientError(error)) throw error;
        if (error.code === "too_large" && error.facts.outcome === "not_applied") tooLarge = error;
        else if (repeated === null) throw error;
        else if (error.code !== "idempotency_mismatch") {
          // The cluster would return a cached refusal again, even after its cause has ended.
          if (isCached(error, repeated.key)) this.repeated = this.writeAfter(repeated.key);
          throw error;
        }
        if (count === 1) throw tooLarge ?? error;
      }
    }
  }

  /** Returns how many jobs the next write takes, which is at least one. */
  private countFitting(): number {
    const { bytesMax, jobs, jobsMax, results } = this;
    let bytes = 0;
    const next = jobs.slice(results.length, results.length + jobsMax);
    const firstExtra = next.findIndex((job) => {
      bytes += job.bytes;
      return bytes > bytesMax;
    });
    return firstExtra < 0 ? next.length : Math.max(1, firstExtra);
  }

  private writeAfter(key: string): Repeated {
    return { key: keyAfter(this.seed, key), index: undefined };
  }
}

const textsOf = (jobs: readonly EncodedJob[]): string[] => jobs.map(({ json }) => json);

function withId(job: EncodedJob, id: string): EncodedJob & { readonly id: string } {
  const field = job.id === null ? `"id":"${id}",` : "";
  return { ...job, id, json: `{${field}${job.json.slice(1)}`, bytes: job.bytes + field.length };
}
