/** Plans the writes of a queue's jobs, against the keys that the cluster has for that queue. */
import type { Txn } from "../../../client/index";
import { collectingGarbage, inTransactions } from "../batches";
import type { Context } from "../context";
import {
  BATCH_JOBS_MAX,
  findStates,
  parseStateKey,
  restoreJob,
  type StoredJobs,
} from "../restored-jobs";
import type { ImportJob } from "./check";
import {
  createMarker,
  isMarkerKey,
  jobDigestOf,
  type Marker,
  markerPrefix,
  parseJobDigests,
} from "./markers";
import type { RecordFile } from "./record-file";

/** The conditions in the write of a job. Each has a key about as long as that of its state. */
const CONDITIONS_MAX = 4;

/** What the cluster has of the input's jobs. `modRevisions` includes all markers. */
export interface StoredQueue extends StoredJobs {
  /** The markers in which an interrupted import has listed any of them. */
  readonly markers: readonly StoredMarker[];
}

/** A marker, reduced to the jobs of the input. */
interface StoredMarker extends Marker {
  readonly hasOtherJobs: boolean;
}

/** The contents of one transaction. */
export interface JobBatch {
  readonly line: number;
  readonly writes: readonly Txn[];
  /** The number of jobs that the cluster has in another state. */
  readonly skipped: number;
  /** The number of jobs that an interrupted import has added, and that are gone. */
  readonly gone: number;
  readonly marker: Marker;
}

/** Reads at one revision, because a job that moves between pages would seem to have no state. */
export async function readQueue(
  { client, signal }: Context,
  queue: string,
  jobs: readonly ImportJob[],
): Promise<StoredQueue> {
  const range = { prefix: `${queue}/`, keysOnly: true, signal };
  const { items, revision } = await client.page({ ...range, limit: 1 });
  // This includes a new cluster, whose revision 0 cannot be read.
  if (items.length === 0) return { modRevisions: new Map(), states: new Map(), markers: [] };

  const valueKeys = new Set(jobs.map(({ valueKey }) => valueKey));
  const isValueKey = (key: string) => valueKeys.has(key);
  const modRevisions = new Map<string, number>();
  const stateItems: { readonly key: string }[] = [];
  for await (const { key, key_encoding, mod_revision } of client.list({ ...range, revision })) {
    if (key_encoding !== undefined) continue;
    const isState = parseStateKey(key).some(({ valueKey }) => isValueKey(valueKey));
    if (isState) stateItems.push({ key });
    if (isState || isValueKey(key) || isMarkerKey(key)) modRevisions.set(key, mod_revision);
  }

  const markers: StoredMarker[] = [];
  let digests: ReadonlySet<string> | undefined;
  for await (const { key, value } of client.list({
    prefix: markerPrefix(queue),
    revision,
    signal,
  })) {
    digests ??= new Set(jobs.map(jobDigestOf));
    const listed = parseJobDigests(value);
    const jobDigests = listed.filter((digest) => digests?.has(digest));
    const hasOtherJobs = jobDigests.length < listed.length;
    if (jobDigests.length > 0) markers.push({ key, jobDigests, hasOtherJobs });
  }
  return { modRevisions, states: findStates(collectingGarbage(stateItems), isValueKey), markers };
}

/** The batches depend only on the input, so every import of it uses the same markers. */
export function* planQueue(
  records: RecordFile,
  queue: string,
  jobs: readonly ImportJob[],
  stored: StoredQueue,
): Generator<JobBatch> {
  const imported = new Set(stored.markers.flatMap(({ jobDigests }) => jobDigests));
  const isGone = (job: ImportJob) =>
    imported.size > 0 && !stored.modRevisions.has(job.valueKey) && imported.has(jobDigestOf(job));
  const bytesOf = ({ stateIndex, stateKey, valueIndex }: ImportJob) =>
    records.bytesOf(valueIndex) +
    records.bytesOf(stateIndex) +
    CONDITIONS_MAX * Buffer.byteLength(stateKey);
  // The marker takes the place of one job.
  for (const batch of inTransactions(jobs, BATCH_JOBS_MAX - 1, bytesOf)) {
    const marker = createMarker(queue, batch);
    const remaining = batch.filter((job) => !isGone(job));
    const writes = remaining.flatMap((job) => planJob(records, job, marker, stored) ?? []);
    const line = records.lineOf(batch[0]?.stateIndex ?? 0);
    const gone = batch.length - remaining.length;
    yield { line, writes, skipped: remaining.length - writes.length, gone, marker };
  }
}

/** Returns the write of a job, or null if that would give the job a second state. */
function planJob(
  records: RecordFile,
  job: ImportJob,
  marker: Marker,
  stored: StoredQueue,
): Txn | null {
  const { released, valueKey } = job;
  const stateKey = released?.key ?? job.stateKey;
  const operations = [
    records.read(job.valueIndex).operation,
    released ? { set: stateKey, value: released.value } : records.read(job.stateIndex).operation,
  ] as const;
  // The marker changes if the last request of an interrupted import arrives late.
  return restoreJob({ valueKey, stateKey, operations }, stored, marker.key);
}
