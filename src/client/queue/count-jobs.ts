/**
 * Counts the jobs in one state without reading them all.
 *
 * A node counts the keys of the state's folder, which is usually the result. But the folder can
 * also contain *foreign* keys: those of the application, or of a nested queue such as `mail/dead`
 * in the queue `mail`. They tend to sort before or after the jobs. So the client reads from each
 * end until a page has none, and subtracts those that it has seen:
 *
 *     pages         [x x job] [job job job]  ...not read...  [job job job] [job job x]
 *     result        the node's count, less the 3 foreign keys (x)
 */
import type { RevisionReader } from "../keys/revision-reader";
import { PAGE_MAX, PAGE_MIN } from "./scan";
import type { Entry, QueueStore, StateFolder } from "./store";

export async function countJobs(
  store: QueueStore,
  reader: RevisionReader,
  folder: StateFolder,
): Promise<number> {
  const isWaiting = folder === "ready" || folder === "delayed";
  const prefix = isWaiting ? store.waitingPrefix(folder) : store.key(folder);
  const limit = isWaiting ? PAGE_MIN : PAGE_MAX;
  let page = await reader.page({ prefix, limit, count: true });
  let count = page.count ?? 0;
  let unread = count;
  let reverse = false;
  for (;;) {
    // A page from the end may overlap the keys that were read from the start.
    const items = page.items.slice(0, unread);
    const wellFormed = items.flatMap((item) => store.parse(folder, item)[1] ?? []);
    const doubtful = wellFormed.filter((entry) => mayBeForeign(folder, entry));
    const confirmed = await store.owned(doubtful, { ...reader.bounds(), revision: page.revision });
    const jobCount = wellFormed.length - doubtful.length + confirmed.length;
    const foreignCount = items.length - jobCount;
    count -= foreignCount;
    unread -= items.length;
    if (unread === 0) return count;

    if (foreignCount > 0) {
      const cursor = page.next_cursor ?? undefined;
      page = await reader.page({ prefix, reverse, cursor, limit: cursor ? PAGE_MAX : limit });
    } else if (!reverse) {
      reverse = true;
      page = await reader.page({ prefix, reverse, limit });
    } else {
      return count;
    }
  }
}

/**
 * Whether a well-formed state key could still be foreign, so that its job must be looked up. For
 * example, `mail/dead/dead/7` is the job `dead/7` of `mail`, or the job `7` of `mail/dead`.
 */
const mayBeForeign = (folder: StateFolder, { id }: Entry): boolean =>
  folder === "active" || (folder === "dead" && id.includes("/"));
