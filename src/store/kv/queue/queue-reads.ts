/**
 * Reads the counts, the workers and the oldest job of queues. The cost does not grow with a
 * backlog.
 */
import type { Sliced } from "../../../base/sliced";
import { textOfKey } from "../../../model/key";
import type { QueueSummary } from "../../../model/queue/gauges";
import {
  isWorkerId,
  pausedKey,
  queueKey,
  type StateFolder,
  sideKey,
  type WaitingFolder,
} from "../../../model/queue/keys";
import { timeOf } from "../../../model/queue/positions";
import {
  type QueueClaims,
  type QueueInfo,
  type QueuePage,
  WORKERS_LISTED_MAX,
  type WorkerInfo,
} from "../../../model/queue/requests";
import { type KeySpan, spanOfPrefix } from "../../../model/txn";
import type { Key } from "../../../model/types";
import type { ReadView } from "../read-view";
import { countKeys } from "../reads";
import type { Located } from "./job-reads";
import { isWorkerKey, type JobState } from "./job-states";
import { QueueView, type WallTimes } from "./queue-view";

/** After this many jobs in a row, the rest of a folder is taken to be jobs too. */
const SAMPLE_JOBS = { ready: 2, delayed: 2, active: 32, dead: 32 } as const;
/** The size of a queue and of a worker in a response, apart from their names. */
const QUEUE_BYTES = 192;
const WORKER_BYTES = 128;
/** The searches of the index that each of many queues takes, even if it is empty. */
const QUEUE_UNITS = 400;

export interface QueuePageOptions {
  readonly times: WallTimes;
  readonly countsOnly: boolean;
  /** Whether a queue without jobs, kept results, workers and a pause is omitted. */
  readonly omitsEmpty: boolean;
  /** Whether further names follow those that are given. */
  readonly hasMore: boolean;
}

export function* findQueuePage(
  view: ReadView,
  names: readonly Key[],
  options: QueuePageOptions,
): Sliced<Located<QueuePage>> {
  const queues: QueueInfo[] = [];
  let workers = 0;
  let byteLength = 0;
  let read = 0;
  for (const name of names) {
    if (workers >= WORKERS_LISTED_MAX) break;
    const queue = new QueueView(view, name, options.times);
    const info = yield* readQueue(queue, options.countsOnly);
    if (read++ > 0) yield QUEUE_UNITS;
    if (options.omitsEmpty && (yield* isEmpty(queue, info)) && !hasKeptJob(queue)) continue;
    queues.push(info);
    workers += info.claims?.workers.length ?? 0;
    byteLength += QUEUE_BYTES + name.length;
  }
  const next = options.hasMore || read < names.length ? (names[read - 1] ?? null) : null;
  return { byteLength: byteLength + workers * WORKER_BYTES, load: () => ({ queues, next }) };
}

/** Returns null for a queue without jobs, workers and a pause. */
export function* summarizeQueue(queue: QueueView): Sliced<QueueSummary | null> {
  yield QUEUE_UNITS;
  const info = yield* readQueue(queue, true);
  if (yield* isEmpty(queue, info)) return null;
  const { orphaned, runningSinceMs, workers } = yield* readClaims(queue);
  const liveWorkers = workers.filter(({ isAlive }) => isAlive).length;
  return { ...info, name: textOfKey(queue.queue) ?? "", liveWorkers, orphaned, runningSinceMs };
}

function* isEmpty(queue: QueueView, { counts, isPaused }: QueueInfo): Sliced<boolean> {
  if (isPaused || Object.values(counts).some((count) => count > 0)) return false;
  return (yield* findLiveWorkers(queue, 1)).length === 0;
}

function hasKeptJob(queue: QueueView): boolean {
  const kept = queue.keys(spanOfPrefix(sideKey(queue.queue, "done", "")));
  return kept.some((key) => queue.item(key) !== null);
}

function* readQueue(queue: QueueView, countsOnly: boolean): Sliced<QueueInfo> {
  const counts = {
    ready: yield* countJobs(queue, "ready"),
    delayed: yield* countJobs(queue, "delayed"),
    active: yield* countJobs(queue, "active"),
    dead: yield* countJobs(queue, "dead"),
  };
  return {
    queue: queue.queue,
    isPaused: queue.item(pausedKey(queue.queue)) !== null,
    counts,
    waitingSinceMs: yield* findWaitingSince(queue),
    claims: countsOnly ? null : yield* readClaims(queue),
  };
}

/**
 * The index counts the keys of a folder. It can also contain other keys, such as those of a queue
 * `NAME/dead`. Their names sort before or after the jobs, so this reads from each
 * end until it sees only jobs, and subtracts the others (x):
 *
 *     x x job job job ...not read... job job job x
 */
function* countJobs(queue: QueueView, folder: StateFolder): Sliced<number> {
  const span = queue.spanOf(folder);
  let unread = yield* countKeys(queue.view.state, span, queue.at);
  let count = unread;
  for (const isDescending of [false, true]) {
    let jobsInRow = 0;
    for (const key of unread > 0 ? queue.keys(span, { isDescending }) : []) {
      yield 2;
      if (queue.item(key) === null) continue;
      const isJob = queue.stateAt(folder, key) !== null;
      jobsInRow = isJob ? jobsInRow + 1 : 0;
      if (!isJob) count--;
      if (--unread === 0 || jobsInRow === SAMPLE_JOBS[folder]) break;
    }
  }
  return count;
}

/** Returns when the oldest job that waits for a worker was added or became due. */
function* findWaitingSince(queue: QueueView): Sliced<number | null> {
  const { nowMs: wallMs } = queue.times;
  const delayed = yield* findFirstPosition(queue, "delayed", "0");
  let sinceMs = delayed !== null && timeOf(delayed) <= wallMs ? timeOf(delayed) : null;
  let first = yield* findFirstPosition(queue, "ready", "0");
  while (first !== null) {
    sinceMs = Math.min(sinceMs ?? wallMs, timeOf(first));
    // A colon follows all digits, so this skips the other jobs with that priority.
    first = yield* findFirstPosition(queue, "ready", `${first.slice(0, 2)}:`);
  }
  return sinceMs;
}

function* findFirstPosition(
  queue: QueueView,
  folder: WaitingFolder,
  start: string,
): Sliced<string | null> {
  const span = { ...queue.spanOf(folder), key: queueKey(queue.queue, folder, start) };
  for (const key of queue.keys(span)) {
    const position = queue.stateAt(folder, key)?.part;
    if (position !== undefined) return position;
    yield 1;
  }
  return null;
}

/** Lists the live workers, and the dead ones that still have claims. */
function* readClaims(queue: QueueView): Sliced<QueueClaims> {
  const alive = yield* findLiveWorkers(queue, WORKERS_LISTED_MAX);
  const workers = new Map(alive.map((id) => [id, 0]));
  let orphaned = 0;
  let oldest: JobState | null = null;
  for (let rest: KeySpan | null = queue.spanOf("active"); rest !== null;) {
    const id: Key | null = yield* findNextClaimant(queue, rest);
    if (id === null) break;
    const claims = spanOfPrefix(queueKey(queue.queue, "active", `${id}/`));
    const active = yield* countKeys(queue.view.state, claims, queue.at);
    const isAlive = queue.item(queueKey(queue.queue, "workers", id)) !== null;
    if (isAlive) oldest = yield* findOlderClaim(queue, claims, oldest);
    else orphaned += active;
    if (workers.has(id) || workers.size < WORKERS_LISTED_MAX) workers.set(id, active);
    rest = { key: claims.end, end: rest.end };
  }
  const listed: WorkerInfo[] = [];
  for (const [id, active] of workers) {
    listed.push({ id, active, ...queue.lifeOf(id), ...queue.processOf(id) });
    yield 1;
  }
  return { orphaned, runningSinceMs: oldest && queue.claimedAtMs(oldest), workers: listed };
}

/** Returns the oldest among `known` and the claims in a span. */
function* findOlderClaim(
  queue: QueueView,
  span: KeySpan,
  known: JobState | null,
): Sliced<JobState | null> {
  let oldest = known;
  for (const key of queue.keys(span)) {
    const token = queue.item(key)?.modRevision;
    const isOlder = token !== undefined && (oldest === null || token < oldest.revision);
    if (isOlder) oldest = queue.stateAt("active", key) ?? oldest;
    yield 2;
  }
  return oldest;
}

function* findNextClaimant(queue: QueueView, span: KeySpan): Sliced<Key | null> {
  for (const key of queue.keys(span)) {
    yield 2;
    const worker = queue.stateAt("active", key)?.part;
    if (worker !== undefined) return worker as Key;
  }
  return null;
}

function* findLiveWorkers(queue: QueueView, limit: number): Sliced<Key[]> {
  const prefix = queueKey(queue.queue, "workers");
  const ids: Key[] = [];
  for (const key of queue.keys(spanOfPrefix(prefix))) {
    const id = key.slice(prefix.length) as Key;
    const isWorker = isWorkerId(id) && textOfKey(id) !== null && isWorkerKey(queue.item(key));
    if (isWorker && ids.push(id) === limit) break;
    yield 1;
  }
  return ids;
}
