/** Reads jobs for the queues view, at a cost that depends on neither the backlog nor the values. */

import { searchedName, searchedNames } from "../../../base/search";
import type { Client } from "../../../client/index";
import type { JobRow } from "../../../client/overview/job-rows";
import { findJob, readJobValues, readRowPage } from "../../../client/overview/job-rows";
import { jobIdentity, PREVIEW_LENGTH } from "../view/jobs";
import type { QueueRoute } from "../view/route";
import { formatPreview, sizeOf } from "../view/values";

const JOBS_PER_PAGE = 25;
/** A page can be empty, for example if none of its delayed jobs is retrying. */
const EMPTY_PAGES_MAX = 5;
const PREVIEWED_BYTES_MAX = 256 * 1024;
const PREVIEWS_AT_ONCE = 4;

export interface JobRows {
  /** The cursor that was read; undefined for the first page. */
  readonly cursor: string | undefined;
  readonly jobs: readonly JobRow[];
  readonly nextCursor: string | null;
}

/** Reads the next jobs in a state, without their values. */
export async function readJobRows(
  client: Client,
  { name, state }: QueueRoute,
  cursor: string | undefined,
): Promise<JobRows> {
  const read = (cursor: string | undefined) =>
    readRowPage(client, name, { state, cursor, limit: JOBS_PER_PAGE });
  let page = await read(cursor);
  for (let count = 1; count < EMPTY_PAGES_MAX; count++) {
    if (page.items.length > 0 || page.next_cursor === null) break;
    page = await read(page.next_cursor);
  }
  return { cursor, jobs: page.items, nextCursor: page.next_cursor };
}

/** Returns the ID that a search means. If it has several readings, that of a job wins. */
export async function resolveJobId(client: Client, name: string, text: string): Promise<string> {
  const ids = searchedNames(text);
  for (const id of ids.length > 1 ? ids : []) {
    // The job's dialog reads it again, and shows any error.
    if (await findJob(client, name, id).catch(() => null)) return id;
  }
  return searchedName(text);
}

/** The start and the size of each value, by `jobIdentity`. */
export type Previews = ReadonlyMap<string, { readonly text: string; readonly bytes: number }>;

/**
 * Reads the values of `jobs` in order, until they exceed a budget. A job's value never changes, so
 * the `known` ones are not read again.
 */
export async function readPreviews(
  client: Client,
  name: string,
  jobs: readonly JobRow[],
  known: Previews,
): Promise<Previews> {
  const shown = new Set(jobs.map(jobIdentity));
  const previews = new Map([...known].filter(([identity]) => shown.has(identity)));
  const missing = jobs.filter((job) => !previews.has(jobIdentity(job)));
  const bytesRead = () => [...previews.values()].reduce((sum, { bytes }) => sum + bytes, 0);
  while (missing.length > 0 && bytesRead() < PREVIEWED_BYTES_MAX) {
    // The first value shows whether this queue's values are large.
    const group = missing.splice(0, previews.size === 0 ? 1 : PREVIEWS_AT_ONCE);
    const items = await readJobValues(client, name, group);
    for (const [index, job] of group.entries()) {
      const item = items[index];
      if (!item) continue;
      const text = formatPreview(item, PREVIEW_LENGTH);
      previews.set(jobIdentity(job), { text, bytes: sizeOf(item.value) });
    }
  }
  return previews;
}
