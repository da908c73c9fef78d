/**
 * Finds and counts the state keys of a queue, at one revision.
 *
 * There is no index by ID, because every job would pay for it and workers of earlier releases would
 * leave it behind. A dead job has its ID as its key, and one with a long delay has a hint. Ready
 * jobs are sorted by the time of their addition, and so almost by the revision of their value,
 * which allows a binary search. The remaining jobs are usually near the start of their folder. If
 * all that fails, the search reads every state key, so its result is always exact.
 */

import type { PageOptions } from "../arguments/options";
import type { CallOptions } from "../http/call";
import type { RevisionReader } from "../keys/revision-reader";
import { isClientError } from "../model/errors";
import type { KeyValue, ListedKey } from "../model/responses";
import { type Entry, isStateOf, POSITION, type QueueStore, type StateFolder } from "./store";

/** A job's state key, with its parts. */
export interface FoundState {
  readonly folder: StateFolder;
  /** The position or the worker. */
  readonly part: string;
  readonly entry: Entry;
  readonly item: KeyValue;
}

type Pages = AsyncGenerator<readonly ListedKey[], void, undefined>;

const PAGE_MIN = 32;
const PAGE_MAX = 1_000;

export class StateSearch {
  constructor(
    private readonly store: QueueStore,
    private readonly reader: RevisionReader,
  ) {}

  /** Returns the state of `job`, or null if it is not the value of a job. */
  async find(id: string, job: KeyValue): Promise<FoundState | null> {
    const { reader, store } = this;
    const [dead, hint] = await reader.getMany([store.key("dead", id), store.hintKey(id)]);
    const position = hint?.value;
    const hasHint = typeof position === "string" && POSITION.test(position);
    const [hinted] = hasHint
      ? await reader.getMany([store.key("delayed", `${position}/${id}`)])
      : [];
    const known = this.check("delayed", hinted, job) ?? this.check("dead", dead, job);
    if (known !== null) return known;
    const keysOf = (prefix: string) => this.scan({ prefix, keysOnly: true });
    const searches = [
      { folder: "ready" as const, pages: this.bisect(job.mod_revision), cost: 0 },
      { folder: "delayed" as const, pages: keysOf(store.waitingPrefix("delayed")), cost: 0 },
      { folder: "active" as const, pages: keysOf(store.key("active")), cost: 0 },
    ];
    // The search that has read the least goes next, so a long folder does not delay the others.
    for (let next = searches[0]; next; next = searches.sort((a, b) => a.cost - b.cost)[0]) {
      const { folder } = next;
      const { done, value: items = [] } = await next.pages.next();
      if (done) searches.shift();
      next.cost += items.length;
      for (const { key } of items.filter((item) => store.split(folder, item)?.[1] === id)) {
        const found = this.check(folder, (await reader.getMany([key]))[0], job);
        if (found !== null) return found;
      }
    }
    return null;
  }

  /**
   * Counts the jobs in a state. It reads from both ends of the folder until it finds a page without
   * foreign keys, and assumes that there are none between those pages.
   */
  async count(folder: StateFolder, bounds: () => CallOptions): Promise<number> {
    const { reader, store } = this;
    const isWaiting = folder === "ready" || folder === "delayed";
    const prefix = isWaiting ? store.waitingPrefix(folder) : store.key(folder);
    const limit = isWaiting ? PAGE_MIN : PAGE_MAX;
    let page = await reader.page({ prefix, limit, count: true });
    let count = page.count ?? 0;
    let unread = count;
    for (let reverse = false; ; ) {
      const items = page.items.slice(0, unread);
      const entries = items.flatMap((item) => store.parse(folder, item)[1] ?? []);
      // A dead letter's value identifies it, unless its ID can be the rest of a nested queue's key.
      const doubtful = entries.filter(
        ({ id }) => folder === "active" || (!isWaiting && id.includes("/")),
      );
      const owned = await store.owned(doubtful, { ...bounds(), revision: page.revision });
      const foreign = items.length - entries.length + doubtful.length - owned.length;
      count -= foreign;
      unread -= items.length;
      if (unread === 0 || (reverse && foreign === 0)) return count;
      reverse ||= foreign === 0;
      const cursor = foreign === 0 ? undefined : (page.next_cursor ?? undefined);
      page = await reader.page({ prefix, reverse, cursor, limit: cursor ? PAGE_MAX : limit });
    }
  }

  private check(folder: StateFolder, item: KeyValue | null | undefined, job: KeyValue) {
    if (!item) return null;
    const [part, entry] = this.store.parse(folder, item);
    return entry !== null && isStateOf(job, entry) ? { folder, part, entry, item } : null;
  }

  /** Yields all ready jobs, and first those that were added around `revision`. */
  private async *bisect(revision: number): Pages {
    const { store } = this;
    const range = { prefix: store.waitingPrefix("ready"), keysOnly: true };
    const probe = async (bounds: PageOptions) => {
      const { items } = await this.reader.page({ ...range, ...bounds, limit: PAGE_MIN });
      return items.filter((item) => store.split("ready", item) !== null);
    };
    const head = await this.reader.page({ ...range, limit: PAGE_MIN });
    yield head.items;
    if (head.next_cursor === null) return;
    let low = head.items.findLast((item) => store.split("ready", item) !== null);
    let high: ListedKey | undefined;
    try {
      const tail = await probe({ reverse: true });
      yield tail;
      high = tail.at(-1);
    } catch (error) {
      // Nodes of the first releases cannot list a range.
      if (!isClientError(error, "invalid_request")) throw error;
      return yield* this.scan(range);
    }
    const positionOf = (item: ListedKey) => store.split("ready", item)?.[0] ?? "";
    let start = low?.key ?? range.prefix;
    while (low && high && BigInt(positionOf(high)) - BigInt(positionOf(low)) > 1n) {
      const middle = (BigInt(positionOf(low)) + BigInt(positionOf(high))) / 2n;
      start = store.key("ready", `${middle}`.padStart(positionOf(low).length, "0"));
      const [before, after] = await Promise.all([
        probe({ end: start, reverse: true }),
        probe({ start }),
      ]);
      yield [...before, ...after];
      // The median ignores single jobs that were released, retried or added by a slow clock.
      if (medianRevision(after) < revision) low = after.at(-1);
      else if (medianRevision(before) > revision) high = before.at(-1);
      else break;
    }
    const sides = [
      this.scan({ ...range, start }),
      this.scan({ ...range, end: start, reverse: true }),
    ];
    for (let side = sides.shift(); side; side = sides.shift()) {
      const { done, value } = await side.next();
      if (done) continue;
      yield value;
      sides.push(side);
    }
  }

  /** Yields a range in pages that grow. */
  private async *scan(range: PageOptions): Pages {
    let cursor: string | null | undefined;
    for (let limit = PAGE_MIN; cursor !== null; limit = Math.min(PAGE_MAX, 4 * limit)) {
      const page = await this.reader.page({ ...range, cursor, limit });
      yield page.items;
      cursor = page.next_cursor;
    }
  }
}

/** Returns NaN for no items, which fails every comparison. */
const medianRevision = (items: readonly ListedKey[]): number =>
  items.map((item) => item.mod_revision).sort((a, b) => a - b)[items.length >> 1] ?? Number.NaN;
