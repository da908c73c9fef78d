/** Applies the job operations of one transaction. `model/job-operations.ts` describes them. */
import { concatBytes, utf8Bytes } from "../../../base/bytes";
import { type ValueSlice, valueInPlace } from "../../../codec/value-slice";
import {
  type AddJob,
  type ChangeJob,
  type ClaimJobs,
  type EndJob,
  isRenewal,
  type JobContext,
  type JobOperation,
  ONCE_MS_DEFAULT,
} from "../../../model/job-operations";
import { parseFailure } from "../../../model/queue/failures";
import {
  claimKey,
  JOB_ID_BYTES_MAX,
  queueKey,
  rivalKeys,
  STATE_FOLDERS,
  sideKey,
} from "../../../model/queue/keys";
import { readyPosition, timeOf } from "../../../model/queue/positions";
import { type Key, NO_LEASE, type Revision, revision, type Value } from "../../../model/types";
import { NO_DEADLINE } from "../item-bytes";
import { deadlineAfter } from "../key-expiry";
import { type KeyId, NO_KEY } from "../key-index";
import type { KvState } from "../kv-state";
import { JobPositions } from "./job-positions";
import { selectJobs } from "./job-selection";
import {
  encodeState,
  type JobState,
  jsonOf,
  jsonSlice,
  membersOf,
  NEW_JOB,
  newestOf,
  parseState,
  priorityMember,
  type StateValue,
} from "./job-states";

/** A note expires this long after its job is due, in case nothing deletes it. */
const NOTE_LAG_MS = 6 * 3_600_000;
/** A job with a shorter delay is near the start of its folder, where a search finds it at once. */
const NOTED_DELAY_MS_MIN = 10_000;

/** The values of a marker of `once`. A kept job replaces the default one. */
const DEFAULT_MARKER = '{"default":true}';
const MARKERS = { default: jsonSlice(DEFAULT_MARKER), explicit: jsonSlice("{}") };
const WORKER_VALUE = jsonSlice("null");

/**
 * Whether the add writes a note. A job with a priority needs one, because it moves when it is due.
 */
export const addWritesNote = ({ delayMs, priority }: AddJob): boolean =>
  delayMs >= NOTED_DELAY_MS_MIN || (delayMs > 0 && priority > 0);

type JobName = Pick<AddJob, "id" | "queue">;

export class JobApplier {
  /** The number of keys that the last operation has read without changing them. */
  keysRead = 0;
  readonly #state: KvState;
  readonly #context: JobContext;
  readonly #revision: Revision;
  readonly #positions: JobPositions;
  /** The states that `locate` has confirmed. */
  readonly #located = new Map<JobOperation, JobState>();
  #changes = 0;

  constructor(state: KvState, context: JobContext) {
    this.#state = state;
    this.#context = context;
    this.#revision = revision(state.currentRevision + 1);
    this.#positions = new JobPositions(state, context.wallMs);
  }

  /**
   * Checks the state key that the node has named for an operation, before anything is written.
   * Returns false if the job has moved, or was added, since the node's search.
   */
  locate(operation: AddJob | ChangeJob, key: Key | null): boolean {
    const { id, queue } = operation;
    const addedAt = newestOf(this.#state, queueKey(queue, "jobs", id))?.createRevision;
    if (addedAt === undefined) return true;
    if (operation.op === "changeJob" && (operation.ifRevision || addedAt) !== addedAt) return true;
    // A value without a state is not a job.
    if (key === null) return addedAt <= this.#context.revision;
    const folder = STATE_FOLDERS.find((name) => key.startsWith(queueKey(queue, name)));
    const item = newestOf(this.#state, key);
    const job = folder && item && parseState(queue, folder, item, key);
    if (job?.id === id) this.#located.set(operation, job);
    return job?.id === id;
  }

  /** Returns 0 if the operation was skipped, and otherwise one more than the changed keys. */
  run(operation: JobOperation): number {
    this.#changes = 0;
    this.keysRead = 0;
    return this.#dispatch(operation) ? this.#changes + 1 : 0;
  }

  #dispatch(operation: JobOperation): boolean {
    switch (operation.op) {
      case "addJob":
        return this.#add(operation);
      case "claimJobs":
        return this.#claim(operation);
      case "endJob":
        return this.#end(operation);
      case "changeJob":
        return this.#change(operation);
    }
  }

  #add(add: AddJob): boolean {
    const { delayMs, id, onceMs, priority, queue } = add;
    const replaced = this.#located.get(add);
    const exists = (key: Key) => newestOf(this.#state, key) !== null;
    if (replaced === undefined && rivalKeys(queue, id, onceMs !== 0).some(exists)) return false;
    this.#put(queueKey(queue, "jobs", id), valueInPlace(add.value), 0, true);
    const position = this.#enqueue(add, delayMs, priority, NEW_JOB);
    if (addWritesNote(add)) this.#putNote(add, position, delayMs, null);
    if (onceMs !== 0) {
      const [marker, ttlMs] =
        onceMs === "default" ? [MARKERS.default, ONCE_MS_DEFAULT] : [MARKERS.explicit, onceMs];
      this.#put(sideKey(queue, "once", id), marker, ttlMs);
    }
    // The record of an earlier job with this ID must not become the result of this one.
    if (replaced === undefined) this.#remove(sideKey(queue, "done", id));
    else this.#removeJob(add, replaced);
    return true;
  }

  #claim(claim: ClaimJobs): boolean {
    const { queue, ttlMs, worker } = claim;
    const { claimed, promoted, stray, work } = selectJobs(this.#state, claim, this.#context.wallMs);
    this.keysRead = work;
    for (const { key } of stray) this.#remove(key);
    for (const { attempts, id, isSuspect, key, part } of promoted) {
      this.#remove(key);
      this.#put(
        queueKey(queue, "ready", `${readyPosition(part)}/${id}`),
        encodeState(attempts, isSuspect),
      );
    }
    for (const { attempts, id, isSuspect, key, priority } of claimed) {
      this.#remove(key);
      this.#put(claimKey(queue, worker, id), encodeState(attempts + 1, isSuspect, priority));
    }
    if (ttlMs > 0) {
      const key = queueKey(queue, "workers", worker);
      const isAlive = isRenewal(claim) ? newestOf(this.#state, key) !== null : claimed.length > 0;
      if (isAlive) this.#put(key, WORKER_VALUE, ttlMs);
    }
    return this.#changes > 0;
  }

  #end(ending: EndJob): boolean {
    const { details, durationMs, id, isOrphan, outcome, queue, token, worker } = ending;
    const isDead = newestOf(this.#state, queueKey(queue, "workers", worker)) === null;
    const key = claimKey(queue, worker, id);
    const item = isDead === isOrphan && token < this.#revision ? newestOf(this.#state, key) : null;
    const claim = item?.modRevision === token ? parseState(queue, "active", item, key) : null;
    if (claim === null) return false;
    this.#leave(queue, claim);
    const { attempts, priority } = claim;
    const failure = `"attempts":${attempts},"failedAtMs":${this.#context.wallMs}`;
    if (outcome === "completed") {
      this.#complete(ending, attempts);
    } else if (outcome === "dead") {
      this.#put(queueKey(queue, "dead", id), record(failure + priorityMember(priority), details));
      this.#remove(sideKey(queue, "note", id));
    } else if (outcome === "released") {
      this.#release(ending, claim);
    } else {
      const isSuspect = outcome === "suspect";
      const next = outcome === "postponed" ? NEW_JOB : { attempts, isSuspect, priority };
      const position = this.#enqueue(ending, durationMs, priority, next);
      this.#putNote(ending, position, durationMs, details && [failure, details]);
    }
    return true;
  }

  #complete({ details, durationMs, id, queue }: EndJob, attempts: number): void {
    this.#remove(queueKey(queue, "jobs", id));
    this.#remove(sideKey(queue, "note", id));
    if (details === null) return;
    const head = `"attempts":${attempts},"completedAtMs":${this.#context.wallMs}`;
    this.#put(sideKey(queue, "done", id), record(head, details), durationMs);
    const marker = sideKey(queue, "once", id);
    if (jsonOf(newestOf(this.#state, marker)) === DEFAULT_MARKER) this.#remove(marker);
  }

  /** The attempt does not count. Without a delay, the job is the next of its priority to run. */
  #release(ending: EndJob, claim: JobState): void {
    const { durationMs, id, queue } = ending;
    const next = { ...claim, attempts: Math.max(0, claim.attempts - 1) };
    if (durationMs > 0) {
      this.#moveNote(ending, this.#enqueue(ending, durationMs, claim.priority, next), durationMs);
      return;
    }
    const position = this.#positions.front(queue, claim.priority);
    this.#put(
      queueKey(queue, "ready", `${position}/${id}`),
      encodeState(next.attempts, next.isSuspect),
    );
  }

  #change(change: ChangeJob): boolean {
    const { delayMs, id, ifState, queue } = change;
    const job = this.#located.get(change);
    if (job === undefined) return false;
    const { folder } = job;
    const kind = folder === "ready" || folder === "delayed" ? "waiting" : folder;
    if (ifState !== "any" && ifState !== kind) return false;
    if (delayMs === null) {
      this.#remove(queueKey(queue, "jobs", id));
      this.#removeJob(change, job);
    } else if (kind === "waiting") {
      this.#reschedule(change, job, delayMs);
    } else if (kind === "dead") {
      this.#putNote(change, this.#enqueue(change, delayMs, job.priority, NEW_JOB), delayMs, null);
      this.#leave(queue, job);
    }
    return delayMs === null || kind !== "active";
  }

  /** A delay of 0 never sets a job back, so one that is ready or due keeps its time. */
  #reschedule(change: ChangeJob, job: JobState, delayMs: number): void {
    const { id, queue } = change;
    if (delayMs === 0 && job.folder === "ready") return;
    let position = readyPosition(job.part);
    if (delayMs === 0 && timeOf(position) <= this.#context.wallMs) {
      this.#put(
        queueKey(queue, "ready", `${position}/${id}`),
        encodeState(job.attempts, job.isSuspect),
      );
    } else position = this.#enqueue(change, delayMs, job.priority, job);
    this.#moveNote(change, position, delayMs);
    this.#leave(queue, job);
    this.#remove(hintKey(change));
  }

  /** Deletes the state and the side keys of a job, except those that this entry has written. */
  #removeJob(name: JobName, job: JobState): void {
    const { id, queue } = name;
    this.#leave(queue, job);
    for (const kind of ["done", "note", "once"] as const) this.#remove(sideKey(queue, kind, id));
    this.#remove(hintKey(name));
  }

  /** Deletes a state key. A worker with a TTL lives for one job, so it ends with its claim. */
  #leave(queue: Key, { folder, key, part }: JobState): void {
    this.#remove(key);
    if (folder !== "active") return;
    const worker = queueKey(queue, "workers", part);
    const deadlineMs = newestOf(this.#state, worker)?.deadlineMs ?? NO_DEADLINE;
    if (deadlineMs !== NO_DEADLINE) this.#remove(worker);
  }

  /** Makes a job ready or delayed, after the others of its priority. Returns its position. */
  #enqueue({ id, queue }: JobName, delayMs: number, priority: number, job: StateValue): string {
    const positions = this.#positions;
    const position =
      delayMs > 0 ? positions.delayed(queue, priority, delayMs) : positions.ready(queue, priority);
    const key = queueKey(queue, delayMs > 0 ? "delayed" : "ready", `${position}/${id}`);
    this.#put(key, encodeState(job.attempts, job.isSuspect));
    return position;
  }

  #putNote(
    { id, queue }: JobName,
    position: string,
    delayMs: number,
    failure: readonly [head: string, details: Value] | null,
  ): void {
    if (!this.#context.writesNotes) return;
    const head = `"position":"${position}"${failure === null ? "" : `,${failure[0]}`}`;
    this.#put(
      sideKey(queue, "note", id),
      record(head, failure?.[1] ?? null),
      delayMs + NOTE_LAG_MS,
    );
  }

  /** Writes the note of a new position, and keeps the error in the job's present note. */
  #moveNote(name: JobName, position: string, delayMs: number): void {
    const { id, queue } = name;
    const addedAt = newestOf(this.#state, queueKey(queue, "jobs", id))?.createRevision ?? 0;
    const item = newestOf(this.#state, sideKey(queue, "note", id));
    const note = membersOf(item !== null && item.modRevision >= addedAt ? jsonOf(item) : null);
    const failure = Number.isSafeInteger(note.attempts) ? parseFailure(note) : null;
    const details = { kind: "json", json: JSON.stringify(failure) } as const;
    this.#putNote(name, position, delayMs, failure && [`"attempts":${note.attempts}`, details]);
  }

  /** A revision has one version of each key, so the first write of a key in an entry wins. */
  #isWritten(id: KeyId): boolean {
    const { versions } = this.#state;
    return id !== NO_KEY && versions.revisionOf(versions.newest(id)) === this.#revision;
  }

  /** With `isNew`, the key counts as created even if it exists. */
  #put(key: Key, value: ValueSlice, ttlMs = 0, isNew = false): void {
    const state = this.#state;
    const id = state.versions.idOf(key);
    if (this.#isWritten(id)) return;
    const modRevision = this.#revision;
    const present = state.currentVersion(id);
    const previous = isNew ? null : present;
    const createRevision = previous?.createRevision ?? modRevision;
    const version = (previous?.version ?? 0) + 1;
    const deadlineMs = ttlMs > 0 ? deadlineAfter(state, ttlMs) : NO_DEADLINE;
    const item = { key, value, createRevision, modRevision, version, lease: NO_LEASE, deadlineMs };
    state.put(id, item, present);
    this.#changes++;
  }

  #remove(key: Key): void {
    const state = this.#state;
    const id = state.versions.idOf(key);
    if (state.currentVersion(id) === null || this.#isWritten(id)) return;
    state.remove(id, key, this.#revision);
    this.#changes++;
  }
}

/** Returns a JSON object with the members in `head`, followed by those of `details`. */
function record(head: string, details: Value | null): ValueSlice {
  const more = details && valueInPlace(details);
  if (more === null || more.end - more.start <= "{}".length) return jsonSlice(`{${head}}`);
  const bytes = concatBytes([
    utf8Bytes(`{${head},`),
    more.bytes.subarray(more.start + 1, more.end),
  ]);
  return { kind: "json", bytes, start: 0, end: bytes.length };
}

/** Releases up to 0.14.0 stored the position of a long delay here, with a TTL just as long. */
const hintKey = ({ id, queue }: JobName): Key =>
  queueKey(queue, "jobs", `${"~due".padEnd(JOB_ID_BYTES_MAX - id.length, "~")}/${id}`);
