/**
 * Finds one job by its ID, and lists the jobs in one state.
 *
 *     the job is                     its state key is found by
 *     dead                           reading `dead/ID`
 *     delayed for long, or retried   reading its note, which holds its POSITION
 *     waiting since it was added     scanning the keys that were created together with its value
 *     active or released             scanning; it is near the start of its folder or its priority
 *
 * A note can be missing or outdated. The scan then reads every state key at worst, so the result is
 * always exact. There is no index by ID, because every job would pay for it.
 */
import type { Sliced } from "../../../base/sliced";
import { LIST_BYTES_MAX } from "../../../model/limits";
import { type Failure, parseFailure } from "../../../model/queue/failures";
import { queueKey, runKey, type StateFolder, sideKey } from "../../../model/queue/keys";
import { POSITION, PRIORITY_MAX, readyPosition, timeOf } from "../../../model/queue/positions";
import {
  type FoundJob,
  type JobInfo,
  type JobPage,
  type JobPageQuery,
  type JobQuery,
  type QueuedJob,
  SLOW_ATTEMPT_MS,
} from "../../../model/queue/requests";
import { spanOfPrefix } from "../../../model/txn";
import { type Key, type Revision, revision } from "../../../model/types";
import { findKey, type KeyRange } from "../reads";
import { type JobState, jsonOf, membersOf } from "./job-states";
import type { QueueView } from "./queue-view";

/** A result whose values have not been copied yet. */
export interface Located<Result> {
  readonly byteLength: number;
  load(): Result;
}

/**
 * A page ends after it has passed over this many keys, such as delayed jobs that have not failed.
 */
const PAGE_SKIPS_MAX = 10_000;
/** How many keys of one range a search reads before the next range has its turn. */
const SCAN_TURN_KEYS = 64;
/** The size of a job's fields in a response, apart from its value and its texts. */
const JOB_BYTES = 128;

export function* findJob(queue: QueueView, query: JobQuery): Sliced<Located<FoundJob>> {
  const { id, onlyIfEnded, withValue } = query;
  const addedAt = queue.addedAt(id);
  const state = onlyIfEnded ? findDeadLetter(queue, id) : yield* findState(queue, id);
  // A kept job is not a state, so a job with the same ID takes precedence.
  const found = state ? describeJob(queue, state, withValue) : addedAt === 0 && findKept(queue, id);
  if (!found) return { byteLength: 0, load: () => ({ job: null, addedAt }) };
  return { byteLength: found.byteLength, load: () => ({ job: found.load(), addedAt }) };
}

const findDeadLetter = (queue: QueueView, id: Key): JobState | null =>
  queue.stateAt("dead", queueKey(queue.queue, "dead", id));

/** Returns null if the queue has no job with this ID. */
export function* findState(queue: QueueView, id: Key): Sliced<JobState | null> {
  const value = queue.item(queueKey(queue.queue, "jobs", id));
  if (value === null) return null;
  // They differ if the value was replaced by hand, or by a rollback together with the state.
  const writtenAt = new Set([value.createRevision, value.modRevision]);
  const known = findDeadLetter(queue, id) ?? findByNote(queue, id);
  if (known !== null) return known;
  const scanOf = (folder: StateFolder, start: string, createdAt?: number): Scan => {
    const span = spanOfPrefix(queueKey(queue.queue, folder, start));
    return { folder, keys: queue.keys(span, createdAt === undefined ? {} : { createdAt }) };
  };
  const scans = [...writtenAt].flatMap((at) => [
    scanOf("ready", "0", at),
    scanOf("delayed", "0", at),
  ]);
  const priorities = Array.from({ length: PRIORITY_MAX + 1 }, (_, at) => scanOf("ready", `0${at}`));
  return (
    (yield* searchInTurns(queue, id, scans)) ??
    (yield* searchInTurns(queue, id, [scanOf("active", ""), scanOf("delayed", "0"), ...priorities]))
  );
}

function findByNote(queue: QueueView, id: Key): JobState | null {
  const { position } = readNote(queue, id);
  if (typeof position !== "string" || !POSITION.test(position)) return null;
  const read = (folder: StateFolder, at: string) =>
    queue.stateAt(folder, queueKey(queue.queue, folder, `${at}/${id}`));
  return read("delayed", position) ?? read("ready", readyPosition(position));
}

/** A note can be left from an earlier job with the same ID. */
function readNote(queue: QueueView, id: Key): Readonly<Record<string, unknown>> {
  const addedAt = queue.addedAt(id);
  const note = queue.item(sideKey(queue.queue, "note", id));
  return membersOf(note !== null && note.modRevision >= addedAt ? jsonOf(note) : null);
}

interface Scan {
  readonly folder: StateFolder;
  readonly keys: Iterator<Key, void>;
}

/** The ranges take turns, so that a long one does not delay the others. */
function* searchInTurns(queue: QueueView, id: Key, scans: Scan[]): Sliced<JobState | null> {
  const ending = `/${id}`;
  for (let scan = scans.shift(); scan !== undefined; scan = scans.shift()) {
    for (let count = 1; ; count++) {
      const { done, value: key } = scan.keys.next();
      if (done) break;
      const job = key.endsWith(ending) ? queue.stateAt(scan.folder, key) : null;
      if (job?.id === id) return job;
      yield 1;
      if (count < SCAN_TURN_KEYS) continue;
      scans.push(scan);
      break;
    }
  }
  return null;
}

/** A later page omits the jobs that have moved, so a loop that moves each job still ends. */
export function* findJobPage(queue: QueueView, query: JobPageQuery): Sliced<Located<JobPage>> {
  const { cursor, limit, state, withValue } = query;
  const folder = state === "retrying" ? "delayed" : state;
  const prefix = queueKey(queue.queue, folder);
  const { end, key: first } = queue.spanOf(folder);
  const next = `${prefix}${cursor?.after ?? ""}\0` as Key;
  const start = next.startsWith(first) ? next : first;
  const firstRevision = cursor?.revision ?? queue.at;
  const jobs: Located<JobInfo>[] = [];
  let byteLength = 0;
  let skips = 0;
  let after = "";
  let hasMore = false;
  for (const key of queue.keys({ key: start, end })) {
    const job = queue.stateAt(folder, key);
    const isListed =
      job && job.revision <= firstRevision && (state !== "retrying" || job.attempts > 0);
    const found = isListed ? describeJob(queue, job, withValue) : null;
    const isFull = jobs.length === limit || byteLength + (found?.byteLength ?? 0) > LIST_BYTES_MAX;
    hasMore = found === null ? ++skips > PAGE_SKIPS_MAX : jobs.length > 0 && isFull;
    if (hasMore) break;
    if (found !== null) jobs.push(found);
    byteLength += found?.byteLength ?? 0;
    after = key.slice(prefix.length);
    yield found === null ? 1 : 4;
  }
  const rest = hasMore ? { revision: firstRevision, after } : null;
  return { byteLength, load: () => ({ jobs: jobs.map((job) => job.load()), next: rest }) };
}

const locate = (queue: QueueView, key: Key): KeyRange =>
  findKey(queue.view, { key, end: null }, queue.at);

function describeJob(queue: QueueView, job: JobState, withValue: boolean): Located<QueuedJob> {
  const { attempts, folder, id, key, part, priority } = job;
  const value = withValue ? locate(queue, queueKey(queue.queue, "jobs", id)) : null;
  const run = folder === "active" ? locate(queue, runKey(queue.queue, job.revision, id)) : null;
  const claimedAtMs = folder === "active" ? queue.claimedAtMs(job) : null;
  const isSlow = claimedAtMs !== null && queue.times.nowMs - claimedAtMs >= SLOW_ATTEMPT_MS;
  const failure = readFailure(queue, job);
  const { isAlive, ...expiry } = folder === "active" ? queue.lifeOf(part) : { isAlive: true };
  const fields = {
    ...(!isAlive && { isOrphaned: true }),
    ...expiry,
    id,
    state: folder,
    revision: revision(queue.addedAt(id)),
    stateKey: key,
    stateRevision: job.revision,
    attempts,
    priority,
    positionMs: folder === "ready" || folder === "delayed" ? timeOf(part) : null,
    failure,
    claimedAtMs: isSlow ? claimedAtMs : null,
    ...(folder === "active" && queue.processOf(part)),
  };
  const textBytes = key.length + (failure === null ? 0 : JSON.stringify(failure).length);
  return {
    byteLength: JOB_BYTES + textBytes + (value?.byteLength ?? 0) + (run?.byteLength ?? 0),
    load: () => ({ ...fields, value: value?.items()[0]?.value ?? null, run: run && jsonIn(run) }),
  };
}

/** The note of the last failure can be missing, and an earlier one must not take its place. */
function readFailure(queue: QueueView, { attempts, folder, id, key }: JobState): Failure | null {
  if (folder === "dead") return parseFailure(membersOf(jsonOf(queue.item(key))));
  const failedAttempts = attempts - Number(folder === "active");
  const note = failedAttempts > 0 ? readNote(queue, id) : null;
  return note?.attempts === failedAttempts ? parseFailure(note) : null;
}

function findKept(queue: QueueView, id: Key): Located<JobInfo> | null {
  const key = sideKey(queue.queue, "done", id);
  const stateRevision: Revision | undefined = queue.item(key)?.modRevision;
  if (stateRevision === undefined) return null;
  const record = locate(queue, key);
  return {
    byteLength: record.byteLength,
    load: () => ({ id, state: "completed", stateRevision, record: jsonIn(record) ?? "{}" }),
  };
}

function jsonIn(range: KeyRange): string | null {
  const value = range.items()[0]?.value;
  return value?.kind === "json" ? value.json : null;
}
