/** Reads jobs and their values separately, for a table that must not load large values. */

import { queueKey } from "../../model/queue/keys";
import type { Client } from "../client";
import type { KeyValue } from "../model/responses";
import type { JobPageOptions } from "../queue/options";
import { type JobStatus, readJobPage } from "../queue/reads";

export type JobRow = Omit<JobStatus, "value">;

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
