/** Checks the whole input of an import, and finds the jobs in it. */
import { setImmediate } from "node:timers/promises";
import { isClientError } from "../../../client/index";
import { TXN_BYTES_MAX, VALUE_BYTES_MAX } from "../../../model/limits";
import { createLoadingCheck } from "../../../platform/memory";
import { collectingGarbage } from "../batches";
import type { Context } from "../context";
import { UsageError } from "../exit-codes";
import { formatKeyCount } from "../format";
import { createProgress } from "../progress";
import { findStates, mayBeState, restoreStates } from "../restored-jobs";
import { RecordFile } from "./record-file";
import { type ImportRecord, identityOf } from "./records";

/** The check lets Ctrl-C and output through after this many records. */
const RECORDS_PER_TURN = 10_000;

/** A job of the input. Its records stay in the file, because a copy would double the memory. */
export interface ImportJob {
  readonly valueKey: string;
  readonly valueIndex: number;
  /** The key of its state in the input. */
  readonly stateKey: string;
  readonly stateIndex: number;
  /** The state to write instead, if the job was claimed. */
  readonly released: { readonly key: string; readonly value: object } | null;
}

export interface CheckedInput {
  readonly records: RecordFile;
  /** The jobs of each queue, in their order. */
  readonly queues: ReadonlyMap<string, readonly ImportJob[]>;
  /** Has a 1 at the index of each record that belongs to a job. */
  readonly isOfJob: Uint8Array;
  /** The keys that had flags in Consul. */
  readonly flagged: { readonly count: number; readonly firstLine: number };
}

interface StateRecord {
  readonly key: string | null;
  readonly value: unknown;
  readonly index: number;
}

/** Throws a `UsageError` at the first invalid record. */
export async function checkRecords(context: Context, input: Buffer): Promise<CheckedInput> {
  const progress = createProgress(context);
  const records = new RecordFile(input);
  const indexOfKey = new Map<string, number>();
  const states: StateRecord[] = [];
  const flagged = { count: 0, firstLine: 0 };
  let largest: ImportRecord | undefined;
  let largestValue: ImportRecord | undefined;
  const checkMemory = createLoadingCheck((message) =>
    context.terminal.printError(`warning: ${message}`),
  );
  for (const record of records.scan()) {
    checkMemory();
    const { bytes, identity, key, line, valueBytes } = record;
    const index = indexOfKey.size;
    if (bytes > (largest?.bytes ?? TXN_BYTES_MAX)) largest = record;
    if (valueBytes > (largestValue?.valueBytes ?? VALUE_BYTES_MAX)) largestValue = record;
    if (record.hasFlags && flagged.count++ === 0) flagged.firstLine = line;
    // The key alone rules out most records, whose values then need no parsing.
    if (mayBeState({ key })) {
      const state = { key, value: JSON.parse(record.valueJson), index };
      if (mayBeState(state)) states.push(state);
    }
    const earlier = indexOfKey.get(identity);
    if (earlier !== undefined) {
      const cause = `the same key is on line ${records.lineOf(earlier)}`;
      throw new UsageError(`line ${line}: ${cause}; remove one of them`);
    }
    indexOfKey.set(identity, index);
    if (records.count % RECORDS_PER_TURN !== 0) continue;
    progress(() => `checked ${formatKeyCount(records.count)}`);
    await setImmediate();
    context.signal.throwIfAborted();
  }
  for (const record of new Set([largest, largestValue])) {
    if (record !== undefined) await checkSizeOnNode(context, record);
  }
  return { records, flagged, ...findJobs(states, indexOfKey, context.wallMs()) };
}

/** Only a node knows if its limits were raised. It validates both branches, but runs the first. */
async function checkSizeOnNode({ client, signal }: Context, { line, operation }: ImportRecord) {
  try {
    await client.txn({ then: [], else: [operation] }, { signal });
  } catch (error) {
    if (!isClientError(error) || error.code !== "too_large") throw error;
    throw new UsageError(`line ${line}: ${error.facts.detail} (see --max-request-bytes)`);
  }
}

function findJobs(
  candidates: readonly StateRecord[],
  indexOfKey: ReadonlyMap<string, number>,
  nowMs: number,
): Pick<CheckedInput, "queues" | "isOfJob"> {
  const indexOf = (key: string) => indexOfKey.get(identityOf(Buffer.from(key))) ?? -1;
  const states = findStates(collectingGarbage(candidates), (key) => indexOf(key) >= 0);
  const queues = new Map<string, ImportJob[]>();
  const isOfJob = new Uint8Array(indexOfKey.size);
  for (const { released, state } of restoreStates(states, nowMs)) {
    const { item, key: stateKey, leftovers, queue, valueKey } = state;
    const valueIndex = indexOf(valueKey);
    isOfJob[valueIndex] = 1;
    for (const { index } of [item, ...leftovers]) isOfJob[index] = 1;
    const jobs = queues.getOrInsert(queue, []);
    jobs.push({ valueKey, valueIndex, stateKey, stateIndex: item.index, released });
  }
  return { queues, isOfJob };
}
