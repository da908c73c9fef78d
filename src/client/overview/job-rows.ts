/** Reads jobs and their values separately, for a table that must not load large values. */

import { queueKey } from "../../model/queue/keys";
import type { Client } from "../client";
import type { CallOptions } from "../http/call";
import type { KeyValue } from "../model/responses";
import { checkedId, type JobPageOptions } from "../queue/options";
import { type JobStatus, readJob, readJobPage, toJobStatus } from "../queue/reads";
import { type JobResult, toJobResult } from "../queue/results";

export type JobRow = Omit<JobStatus, "value">;
export type CompletedJob = Extract<JobResult, { state: "completed" }>;

/** Returns a page of `queue.page`, without the values. */
export const readRowPage = (
  client: Client,
  name: string,
  options: JobPageOptions,
): Promise<{ readonly items: readonly JobRow[]; readonly next_cursor: string | null }> =>
  readJobPage(client.queue(name).ref, { ...options, keysOnly: true });

/** Returns the values in the order of `jobs`, with null for a job that is gone or was replaced. */
export async function readJobValues(
  client: Client,
  name: string,
  jobs: readonly JobRow[],
): Promise<(KeyValue | null)[]> {
  const items = await client.getMany(jobs.map(({ id }) => queueKey(name, "jobs", id)));
  return items.map((item, at) => (item?.create_revision === jobs[at]?.revision ? item : null));
}

/** Returns the job with an ID, or else the kept result of a completed one, or null. */
export async function findJob(
  client: Client,
  name: string,
  id: string,
  options: CallOptions = {},
): Promise<JobStatus | CompletedJob | null> {
  const job = await readJob(client.queue(name).ref, { id: checkedId(id) }, options);
  return job && (job.state === "completed" ? (toJobResult(job) as CompletedJob) : toJobStatus(job));
}
