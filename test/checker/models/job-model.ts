/**
 * An independent model of the four operations on jobs, written from the layout in
 * `src/model/queue/keys.ts`. It sorts where the store merges, and it omits the limits on skipped
 * and promoted keys, which no run reaches. The order of its writes is the order in which watches
 * see them.
 */
import type {
  AddJob,
  ChangeJob,
  ClaimJobs,
  EndJob,
  JobContext,
  JobOperation,
} from "../../../src/model/job-operations";
import type { KeySpan, Operation, Txn } from "../../../src/model/txn";
import type { State } from "./txn-model";

const CLAIMS_PER_ENTRY_MAX = 128;
const NOTE_LAG_MS = 6 * 3_600_000;
const DAY_MS = 86_400_000;
const DEFAULT_MARKER = 'json {"default":true}';
const FOLDERS = ["jobs", "ready", "delayed", "active", "dead", "workers"];
const STATE_KEY = /^(?:(ready|delayed)\/(0\d{23})|(active)\/([^/]+)|(dead))\/(.+)$/s;

/** The keys as the operations of one transaction see them. */
export interface JobKeys {
  /** Returns null for a key that does not exist. */
  get(key: string): State | null;
  /** Returns the existing keys with a prefix, in order. */
  list(prefix: string): readonly string[];
  /** A transaction writes each key once, so these two skip a key that it has written. */
  put(key: string, value: string, ttlMs?: number, isNew?: boolean): void;
  remove(key: string): void;
  /** The revision of the transaction. */
  readonly at: number;
}

/** A state key, with what its name and its value say. */
interface Job {
  readonly key: string;
  readonly folder: string;
  /** The position, or the worker. */
  readonly part: string;
  readonly id: string;
  readonly revision: number;
  readonly attempts: number;
  readonly priority: number;
  readonly suspect: boolean;
}

export const isOnJob = (step: { readonly op: string }): step is JobOperation =>
  ["addJob", "changeJob", "claimJobs", "endJob"].includes(step.op);

export const jobOperationsOf = ({ failure, success }: Txn): JobOperation[] =>
  [...success, ...failure].flatMap((step) =>
    step.op === "txn" ? jobOperationsOf(step) : isOnJob(step) ? [step] : [],
  );

/** A cancel, and a completion that keeps nothing, are allowed while the store is out of space. */
export const storesNothing = (step: JobOperation): boolean =>
  (step.op === "changeJob" && step.delayMs === null) ||
  (step.op === "endJob" && step.outcome === "completed" && step.details === null);

/** Whether a branch names a job twice, or writes in the folders of a queue that it changes. */
export function hasJobConflict(steps: readonly Operation[]): boolean {
  const jobs = steps.filter(isOnJob);
  const names = jobs.flatMap((job) => (job.op === "claimJobs" ? [] : `${job.queue}\n${job.id}`));
  const folders = jobs.flatMap(({ queue }) => FOLDERS.map((folder) => `${queue}/${folder}/`));
  const overlaps = ({ end, key }: KeySpan, folder: string) =>
    key.startsWith(folder) || (end !== null && key < folder && (end === "" || end > folder));
  const writesIn = (step: Operation, folder: string) => {
    if (isOnJob(step)) return `${step.queue}/`.startsWith(folder);
    if (step.op === "range" || step.op === "txn") return false;
    const isTarget =
      step.op === "move" && (step.to.startsWith(folder) || folder.startsWith(step.to));
    return isTarget || overlaps({ end: null, ...step }, folder);
  };
  const isWritten = (folder: string) => steps.some((step) => writesIn(step, folder));
  return new Set(names).size < names.length || folders.some(isWritten);
}

const digits = (value: number, length: number) => `${Math.max(0, value)}`.padStart(length, "0");
const timeOf = (position: string) => Number(position.slice(2, 15));
const tagOf = (position: string) => Number(/^00\d{13}99(\d)/.exec(position)?.[1] ?? 0);
const readyAt = (priority: number, atMs: number) => `0${priority}${digits(atMs, 13)}000000000`;
/** Where a job waits once it is due. */
const rankOf = ({ part, priority }: Job) => `0${priority}${part.slice(2)}`;
const membersOf = (item: State | null) =>
  Object(item?.value?.startsWith("json ") ? JSON.parse(item.value.slice(5)) : null);

function stateValue(attempts: number, suspect = false, priority = 0): string {
  const members = { attempts, ...(suspect && { suspect }), ...(priority > 0 && { priority }) };
  return `json ${JSON.stringify(members)}`;
}

/** The members of `head`, followed by those of a JSON object. */
function record(head: object, details = "{}"): string {
  const start = JSON.stringify(head);
  return `json ${details === "{}" ? start : `${start.slice(0, -1)},${details.slice(1)}`}`;
}

/** One queue during one transaction. */
export class JobModel {
  constructor(
    private readonly keys: JobKeys,
    private readonly queue: string,
    private readonly context: JobContext,
  ) {}

  /** Whether the node has named a state key that the job does not have. */
  hasMoved(step: AddJob | ChangeJob, named: string | null): boolean {
    const addedAt = this.#get(`jobs/${step.id}`)?.createRevision;
    if (addedAt === undefined || !isMeant(step, addedAt)) return false;
    if (named === null) return addedAt > this.context.revision;
    return !this.#jobs().some(({ id, key }) => id === step.id && `${this.queue}/${key}` === named);
  }

  /** Returns false if the operation is skipped. `value` is the canonical text of a new job. */
  run(step: JobOperation, value: string): boolean {
    if (step.op === "addJob") return this.#add(step, value);
    if (step.op === "claimJobs") return this.#claim(step);
    return step.op === "endJob" ? this.#end(step) : this.#change(step);
  }

  #add({ delayMs, id, onceMs, priority, replaces }: AddJob, value: string): boolean {
    const replaced = replaces ? this.#find(id) : undefined;
    const markers = onceMs === 0 ? [] : [`delayed/~once/${id}`, `delayed/~done/${id}`];
    if (!replaced && [`jobs/${id}`, ...markers].some((key) => this.#get(key))) return false;
    this.keys.put(`${this.queue}/jobs/${id}`, value, 0, true);
    const position = this.#enqueue(id, delayMs, priority, stateValue(0));
    if (delayMs >= 10_000 || (delayMs > 0 && priority > 0)) this.#note(id, position, delayMs);
    if (onceMs === "default") this.#put(`delayed/~once/${id}`, DEFAULT_MARKER, DAY_MS);
    else if (onceMs > 0) this.#put(`delayed/~once/${id}`, "json {}", onceMs);
    if (replaced) this.#forget(replaced);
    else this.#remove(`delayed/~done/${id}`);
    return true;
  }

  #claim({ after, max, takesSuspect, ttlMs, worker }: ClaimJobs): boolean {
    if (max === 0 && ttlMs > 0 && this.#get(`workers/${worker}`) !== null) {
      this.#put(`workers/${worker}`, "json null", ttlMs);
      return true;
    }
    const jobs = this.#jobs();
    const held = jobs.filter(({ folder, part }) => folder === "active" && part === worker);
    const slots = Math.min(max - held.length, CLAIMS_PER_ENTRY_MAX);
    const hasJoined = ttlMs > 0 || this.#get(`workers/${worker}`) !== null;
    const knowsAll = held.every(({ revision }) => revision <= after);
    if (slots <= 0 || !hasJoined || !knowsAll || this.#get("workers/~/paused")) return false;

    const due = jobs.filter(
      ({ folder, part }) => folder === "delayed" && timeOf(part) <= this.context.wallMs,
    );
    const waiting = [...due, ...jobs.filter(({ folder }) => folder === "ready")].sort((a, b) =>
      rankOf(a) < rankOf(b) ? -1 : Number(rankOf(a) > rankOf(b)),
    );
    const claimed: Job[] = [];
    const stray: Job[] = [];
    const last = waiting.find((job) => {
      if (job.revision === this.keys.at) return true;
      const maySuspect = takesSuspect && !claimed.some(({ suspect }) => suspect);
      if (this.#get(`jobs/${job.id}`) === null) stray.push(job);
      else if (!job.suspect || maySuspect) claimed.push(job);
      return claimed.length === slots;
    });
    // A due job with a priority becomes ready once a claim has passed its time.
    const promoted = due.filter(
      (job) =>
        job.priority > 0 &&
        (last === undefined || job.part <= rankOf(last)) &&
        ![...claimed, ...stray].includes(job),
    );

    for (const { key } of stray) this.#remove(key);
    for (const job of promoted) {
      this.#remove(job.key);
      this.#put(`ready/${rankOf(job)}/${job.id}`, stateValue(job.attempts, job.suspect));
    }
    for (const { attempts, id, key, priority, suspect } of claimed) {
      this.#remove(key);
      this.#put(`active/${worker}/${id}`, stateValue(attempts + 1, suspect, priority));
    }
    if (ttlMs > 0 && claimed.length > 0) this.#put(`workers/${worker}`, "json null", ttlMs);
    return stray.length + promoted.length + claimed.length > 0;
  }

  #end({ details, durationMs, id, isOrphan, outcome, token, worker }: EndJob): boolean {
    const claim = this.#jobs().find(({ key }) => key === `active/${worker}/${id}`);
    const isDead = this.#get(`workers/${worker}`) === null;
    if (claim?.revision !== token || token === this.keys.at || isDead !== isOrphan) return false;
    const { attempts, priority, suspect } = claim;
    const { wallMs } = this.context;
    const json = details?.kind === "json" ? details.json : undefined;
    const failure = { attempts, failedAtMs: wallMs };
    this.#leave(claim);
    if (outcome === "completed") {
      this.#remove(`jobs/${id}`, `delayed/~note/${id}`);
      if (json === undefined) return true;
      const done = record({ attempts, completedAtMs: wallMs }, json);
      this.#put(`delayed/~done/${id}`, done, durationMs);
      const marker = `delayed/~once/${id}`;
      if (this.#get(marker)?.value === DEFAULT_MARKER) this.#remove(marker);
    } else if (outcome === "dead") {
      this.#put(`dead/${id}`, record({ ...failure, ...(priority > 0 && { priority }) }, json));
      this.#remove(`delayed/~note/${id}`);
    } else if (outcome === "released") {
      const value = stateValue(Math.max(0, attempts - 1), suspect);
      if (durationMs === 0) this.#put(`ready/${this.#front(priority)}/${id}`, value);
      else this.#moveNote(id, this.#enqueue(id, durationMs, priority, value), durationMs);
    } else {
      const value = stateValue(outcome === "postponed" ? 0 : attempts, outcome === "suspect");
      const position = this.#enqueue(id, durationMs, priority, value);
      this.#note(id, position, durationMs, json === undefined ? {} : failure, json);
    }
    return true;
  }

  #change(step: ChangeJob): boolean {
    const { delayMs, id, ifState } = step;
    const job = this.#find(id);
    if (!job || !isMeant(step, this.#get(`jobs/${id}`)?.createRevision)) return false;
    const state = ["ready", "delayed"].includes(job.folder) ? "waiting" : job.folder;
    if (ifState !== "any" && ifState !== state) return false;
    if (delayMs === null) {
      this.#remove(`jobs/${id}`);
      this.#forget(job);
      return true;
    }
    if (state === "active") return false;
    if (job.folder === "ready" && delayMs === 0) return true;
    const value = stateValue(job.attempts, job.suspect);
    if (state === "dead") {
      this.#note(id, this.#enqueue(id, delayMs, job.priority, stateValue(0)), delayMs);
    } else if (delayMs === 0 && timeOf(job.part) <= this.context.wallMs) {
      this.#put(`ready/${rankOf(job)}/${id}`, value);
      this.#moveNote(id, rankOf(job), 0);
    } else this.#moveNote(id, this.#enqueue(id, delayMs, job.priority, value), delayMs);
    this.#leave(job);
    return true;
  }

  /** Deletes the state and the side keys of a job. */
  #forget(job: Job): void {
    this.#leave(job);
    this.#remove(...["done", "note", "once"].map((kind) => `delayed/~${kind}/${job.id}`));
  }

  /** Deletes a state key, and with a claim its worker, if that has a TTL. */
  #leave({ folder, key, part }: Job): void {
    this.#remove(key);
    const hasTtl = this.#get(`workers/${part}`)?.endsAtMs !== undefined;
    if (folder === "active" && hasTtl) this.#remove(`workers/${part}`);
  }

  /**
   * A ready job follows those of its priority, unless they are a minute ahead. A delayed one
   * follows those of its priority and millisecond. Returns the position.
   */
  #enqueue(id: string, delayMs: number, priority: number, value: string): string {
    const { wallMs } = this.context;
    const delayed = `00${digits(wallMs + delayMs, 13)}99${priority}`;
    const [folder, first, end] =
      delayMs > 0
        ? ["delayed", `${delayed}000000`, `${delayed}:`]
        : ["ready", readyAt(priority, wallMs), readyAt(priority, wallMs + 60_000)];
    const last = this.#jobs().findLast(
      (job) => job.folder === folder && job.part >= first && job.part < end,
    );
    const position = last ? `${BigInt(last.part) + 1n}`.padStart(24, "0") : first;
    this.#put(`${folder}/${position}/${id}`, value);
    return position;
  }

  /** A position before the present, all delayed jobs, and the ready ones of the priority. */
  #front(priority: number): string {
    const rivals = this.#jobs().filter(
      (job) => job.folder === "delayed" || (job.folder === "ready" && job.priority === priority),
    );
    const firstMs = Math.min(this.context.wallMs, ...rivals.map(({ part }) => timeOf(part)));
    return readyAt(priority, firstMs - 1);
  }

  #note(id: string, position: string, delayMs: number, head = {}, details?: string): void {
    if (!this.context.writesNotes) return;
    const value = record({ position, ...head }, details);
    this.#put(`delayed/~note/${id}`, value, delayMs + NOTE_LAG_MS);
  }

  /** A note keeps its failure when the job moves. */
  #moveNote(id: string, position: string, delayMs: number): void {
    const note = membersOf(this.#get(`delayed/~note/${id}`));
    const { attempts, causes, code, error, failedAtMs, name, stack } = note;
    this.#note(id, position, delayMs, { attempts, error, failedAtMs, name, code, stack, causes });
  }

  #find(id: string): Job | undefined {
    return this.#get(`jobs/${id}`) ? this.#jobs().find((job) => job.id === id) : undefined;
  }

  /** All state keys, in order. */
  #jobs(): Job[] {
    return this.keys.list(`${this.queue}/`).flatMap((name) => {
      const key = name.slice(this.queue.length + 1);
      const [, waiting, position, active, worker, dead, id] = STATE_KEY.exec(key) ?? [];
      const item = this.keys.get(name);
      if (id === undefined || item === null) return [];
      const { attempts, priority = 0, suspect = false } = membersOf(item);
      return {
        key,
        folder: waiting ?? active ?? dead ?? "",
        part: position ?? worker ?? "",
        id,
        revision: item.modRevision,
        attempts,
        priority: position === undefined ? priority : tagOf(position) || Number(position[1]),
        suspect,
      };
    });
  }

  #get(key: string): State | null {
    return this.keys.get(`${this.queue}/${key}`);
  }

  #put(key: string, value: string, ttlMs = 0): void {
    this.keys.put(`${this.queue}/${key}`, value, ttlMs);
  }

  #remove(...keys: readonly string[]): void {
    for (const key of keys) this.keys.remove(`${this.queue}/${key}`);
  }
}

/** Whether an operation applies to the job that was added at this revision. */
const isMeant = (step: AddJob | ChangeJob, addedAt: number | undefined): boolean =>
  step.op === "addJob" || step.ifRevision === 0 || step.ifRevision === addedAt;
