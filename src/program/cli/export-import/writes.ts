/** Writes the records of an import: first the plain keys, and then the jobs of queues. */
import { type ClientError, isClientError, type ListedKey, type Txn } from "../../../client/index";
import { BalsaError } from "../../../client/model/errors";
import { TXN_OPERATIONS_MAX } from "../../../model/limits";
import { inTransactions, writeEach } from "../batches";
import type { Context } from "../context";
import { formatKeyCount } from "../format";
import {
  BATCH_JOBS_MAX,
  findStates,
  type JobStates,
  type RestoredState,
  restoreStates,
} from "../jobs";
import { createProgress } from "../progress";
import { type ImportRecord, readRecords } from "./records";

export interface CheckedInput {
  /** The number of records. */
  readonly total: number;
  readonly jobs: JobStates<ImportRecord>;
}

export interface ImportResult {
  imported: number;
  /** The keys whose TTL was over at the export. Writing one would delete a live key. */
  expired: number;
  /** The jobs that the cluster has in another state, such as those that are running. */
  skippedJobs: number;
  /** The revision of the last write, or null if nothing was written. */
  revision: number | null;
}

/** The keys of the input's queues, as the cluster had them before the import. */
interface StoredQueues {
  readonly modRevisions: ReadonlyMap<string, number>;
  readonly states: JobStates<ListedKey>;
}

interface JobWrite {
  readonly line: number;
  readonly bytes: number;
  readonly txn: Txn;
}

export async function writeRecords(
  context: Context,
  input: Buffer,
  { jobs, total }: CheckedInput,
): Promise<ImportResult> {
  const { client, signal, wallMs } = context;
  const progress = createProgress(context);
  const result: ImportResult = { imported: 0, expired: 0, skippedJobs: 0, revision: null };
  const stored = await readQueues(context, jobs);
  const jobValues = new Map<string, ImportRecord>();

  function* plainRecords(): Generator<ImportRecord> {
    const states = [...jobs.values()].flatMap(({ item, leftovers }) => [item, ...leftovers]);
    const stateLines = new Set(states.map(({ line }) => line));
    for (const record of readRecords(input)) {
      if (record.key !== null && jobs.has(record.key)) jobValues.set(record.key, record);
      else if (record.isExpired) result.expired++;
      else if (!stateLines.has(record.line)) yield record;
    }
  }

  function* jobWrites(): Generator<JobWrite> {
    for (const restored of restoreStates(jobs, wallMs())) {
      const value = jobValues.get(restored.state.valueKey);
      const write = value && planJob(value, restored, stored);
      if (write) yield write;
      else result.skippedJobs++;
    }
  }

  async function send<Sent>(line: number | undefined, request: Promise<Sent>): Promise<Sent> {
    progress(() => `imported ${result.imported} of ${formatKeyCount(total)}`);
    return request.catch((error: unknown) => {
      if (!isClientError(error)) throw error;
      throw stoppedImport(error, `line ${line}, after ${result.imported} of ${total} keys`);
    });
  }

  for (const batch of inTransactions(plainRecords(), TXN_OPERATIONS_MAX, ({ bytes }) => bytes)) {
    const then = batch.map(({ operation }) => operation);
    result.revision = (await send(batch[0]?.line, client.txn({ then }, { signal }))).revision;
    result.imported += batch.length;
  }
  for (const batch of inTransactions(jobWrites(), BATCH_JOBS_MAX, ({ bytes }) => bytes)) {
    const writes = batch.map(({ txn }) => txn);
    for (const revision of await send(batch[0]?.line, writeEach(context, writes))) {
      if (revision === null) result.skippedJobs++;
      else result.imported += 2;
      result.revision = revision ?? result.revision;
    }
  }
  return result;
}

/** Reads at one revision, because a job that moves between pages would seem to have no state. */
async function readQueues(
  { client, signal }: Context,
  jobs: JobStates<ImportRecord>,
): Promise<StoredQueues> {
  const items: ListedKey[] = [];
  for (const queue of new Set([...jobs.values()].map((state) => state.queue))) {
    const range = { prefix: `${queue}/`, keysOnly: true, signal };
    const { revision } = await client.page({ ...range, limit: 1 });
    for await (const item of client.list({ ...range, revision })) {
      if (item.key_encoding === undefined) items.push(item);
    }
  }
  const modRevisions = new Map(items.map(({ key, mod_revision }) => [key, mod_revision]));
  return { modRevisions, states: findStates(items, (key) => jobs.has(key)) };
}

/** Returns the write of a job, or null if that would give the job a second state. */
function planJob(
  value: ImportRecord,
  { released, state }: RestoredState<ImportRecord>,
  { modRevisions, states }: StoredQueues,
): JobWrite | null {
  const stateKey = released?.key ?? state.key;
  const storedKey = states.get(state.valueKey)?.key ?? stateKey;
  const replaced = storedKey === stateKey ? [] : [storedKey];
  // A state without a value belongs to no job, so it can be replaced.
  if (replaced.length > 0 && modRevisions.has(state.valueKey)) return null;
  const keys = [state.valueKey, stateKey, ...replaced];
  const stateWrite = released ? { set: stateKey, value: released.value } : state.item.operation;
  return {
    line: state.item.line,
    // The conditions repeat the keys.
    bytes: value.bytes + state.item.bytes + Buffer.byteLength([...keys, ...replaced].join("")),
    txn: {
      if: keys.map((key) => ({ key, mod_revision: modRevisions.get(key) ?? 0 })),
      then: [value.operation, stateWrite, ...replaced.map((key) => ({ delete: key }))],
    },
  };
}

/** Drops the retry advice of a single write, because earlier transactions have been applied. */
function stoppedImport({ code, facts }: ClientError, position: string): Error {
  const { idempotencyKey: _, ...rest } = facts;
  const detail = `the import stopped at ${position}, and can be repeated: ${facts.detail}`;
  return new BalsaError(code, { ...rest, detail, retryable: false });
}
