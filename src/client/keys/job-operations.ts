import { queueKey } from "../../model/queue/keys";
import { formatTtl } from "../arguments/ttl";
import type { NewValue } from "../model/values";
import { type Access, keyAccess } from "../order/call-index";

interface Delay {
  /** It starts at the commit. With 0 or less, the job is ready at once. */
  readonly delayMs?: number | undefined;
  /** The same as a duration, such as "30m". */
  readonly delay?: string | undefined;
}

export interface AddJobOperation extends Delay {
  readonly queue: string;
  readonly value: NewValue | object;
  readonly id?: string | undefined;
  readonly priority?: number | undefined;
  /** `true` for the default of 24 hours, or a duration. */
  readonly once?: boolean | string | undefined;
  readonly onceMs?: number | undefined;
  /** Cancels the job with this `id` first. */
  readonly replace?: boolean | undefined;
}

export interface CancelJobOperation {
  readonly queue: string;
  readonly id: string;
  /** The job's `revision`. The operation spares a later job with the same ID. */
  readonly if_revision?: number | undefined;
  readonly if_state?: "waiting" | "dead" | undefined;
}

export interface RescheduleJobOperation extends CancelJobOperation, Delay {}

export type JobOperation =
  | { readonly add_job: AddJobOperation }
  | { readonly cancel_job: CancelJobOperation }
  | { readonly reschedule_job: RescheduleJobOperation };

const DELAY_FIELDS = ["delayMs", "delay"];
const CHANGE_FIELDS = ["queue", "id", "if_revision", "if_state"];
const ADD_FIELDS = ["queue", "value", "encoding", "id", "priority", "once", "onceMs", "replace"];

/** The fields that each operation accepts. */
export const JOB_OPERATIONS: ReadonlyMap<string, readonly string[]> = new Map([
  ["add_job", [...ADD_FIELDS, ...DELAY_FIELDS]],
  ["cancel_job", CHANGE_FIELDS],
  ["reschedule_job", [...CHANGE_FIELDS, ...DELAY_FIELDS]],
]);

/** Finds one of them in the text of a transaction. */
export const JOB_OPERATION_JSON = new RegExp(`"(${[...JOB_OPERATIONS.keys()].join("|")})"\\s*:`);

/** Translates the numbers of milliseconds into the durations of the HTTP API. */
export function withDurations(job: Pick<AddJobOperation, "delayMs" | "onceMs">): object {
  const { delayMs, onceMs, ...rest } = job;
  return {
    ...rest,
    ...(delayMs !== undefined && { delay: delayMs <= 0 ? "0s" : formatTtl(delayMs, "delayMs") }),
    ...(onceMs !== undefined && { once: formatTtl(onceMs, "onceMs") }),
  };
}

/** Orders the calls on one job. */
export const jobAccess = (queue: string, id: string, isWrite = false): Access =>
  keyAccess(queueKey(queue, "jobs", id), isWrite);

/**
 * The node chooses the keys of a new job, so these stand for them. They order the adds to a queue
 * among themselves, and with the calls on its prefixes. With a unique `name`, they do only the
 * latter.
 */
export const tailAccesses = (queue: string, name = ""): Access[] =>
  TAIL_FOLDERS.map((folder) => keyAccess(queueKey(queue, folder, name), true));

const TAIL_FOLDERS = ["jobs", "ready", "delayed"] as const;

export function jobOperationAccesses(name: string, operation: unknown): Access[] {
  const { id, queue } = Object(operation);
  const own = typeof id === "string" ? [jobAccess(queue, id, true)] : [];
  return name === "add_job" ? [...tailAccesses(queue), ...own] : own;
}
