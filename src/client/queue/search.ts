/**
 * Finds and counts the state keys of a queue, at one revision.
 *
 * There is no index by ID, because every job would pay for it and workers of earlier releases would
 * leave it behind. A dead job has its ID as its key, and one with a long delay has a hint. Ready
 * jobs are sorted by the time of their addition, and so almost by the revision of their value,
 * which allows a binary search. The remaining jobs are usually near the start of their folder. If
 * all that fails, the search reads every state key, so its result is always exact. One search can
 * look for many jobs; see `shared-search.ts`.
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

/** A key that has the form of a job's state key. */
export interface Candidate {
  readonly id: string;
  readonly folder: StateFolder;
  readonly key: string;
}

/** The revisions of the values of the jobs to find, by ID. It may shrink during the search. */
type WantedJobs = ReadonlyMap<string, number>;

/** The ready jobs between two keys, and the IDs that are expected among them. */
interface Interval {
  readonly low: ListedKey | undefined;
  readonly high: ListedKey | undefined;
  readonly ids: readonly string[];
}

type Pages = AsyncGenerator<readonly ListedKey[], void, undefined>;

const PAGE_MIN = 32;
const PAGE_MAX = 1_000;
const pageSize = (jobs: number): number => Math.min(PAGE_MAX, PAGE_MIN * jobs);

export class StateSearch {
  constructor(
    private readonly store: QueueStore,
    private readonly reader: RevisionReader,
  ) {}

  /** Returns the state of a job that is dead or has a hint, and null otherwise. */
  async lookUp(id: string, job: KeyValue): Promise<FoundState | null> {
    const { reader, store } = this;
    const [dead, hint] = await reader.getMany([store.key("dead", id), store.hintKey(id)]);
    const position = hint?.value;
    const hasHint = typeof position === "string" && POSITION.test(position);
    const [hinted] = hasHint
      ? await reader.getMany([store.key("delayed", `${position}/${id}`)])
      : [];
    return this.check("delayed", hinted, job) ?? this.check("dead", dead, job);
  }

  /** Returns the state of a job that is waiting or active, and null otherwise. */
  async find(id: string, job: KeyValue): Promise<FoundState | null> {
    for await (const candidate of this.candidates(new Map([[id, job.mod_revision]]))) {
      const found = await this.confirm(candidate, job);
      if (found !== null) return found;
    }
    return null;
  }

  /** Reads a candidate. Returns null unless it is the state of `job`. */
  async confirm({ folder, key }: Candidate, job: KeyValue): Promise<FoundState | null> {
    return this.check(folder, (await this.reader.getMany([key]))[0], job);
  }

  /** Yields the keys that may be the states of waiting or active jobs, while any is wanted. */
  async *candidates(wanted: WantedJobs): AsyncGenerator<Candidate, void, undefined> {
    const { store } = this;
    const keysOf = (prefix: string) => this.scan({ prefix, keysOnly: true }, wanted.size);
    const searches = [
      { folder: "ready" as const, pages: this.bisect(wanted), cost: 0 },
      { folder: "delayed" as const, pages: keysOf(store.waitingPrefix("delayed")), cost: 0 },
      { folder: "active" as const, pages: keysOf(store.key("active")), cost: 0 },
    ];
    // The search that has read the least goes next, so a long folder does not delay the others.
    for (let next = searches[0]; next; next = searches.sort((a, b) => a.cost - b.cost)[0]) {
      if (wanted.size === 0) return;
      const { folder } = next;
      const { done, value: items = [] } = await next.pages.next();
      if (done) searches.shift();
      next.cost += items.length;
      for (const item of items) {
        const id = store.split(folder, item)?.[1];
        if (id !== undefined && wanted.has(id)) yield { id, folder, key: item.key };
      }
    }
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

  /** Yields all ready jobs, and first those that were added around the wanted ones. */
  private async *bisect(wanted: WantedJobs): Pages {
    const { store } = this;
    const range = { prefix: store.waitingPrefix("ready"), keysOnly: true };
    const probe = async (bounds: PageOptions, jobs: number) => {
      const { items } = await this.reader.page({ ...range, ...bounds, limit: pageSize(jobs) });
      return items.filter((item) => store.split("ready", item) !== null);
    };
    const head = await this.reader.page({ ...range, limit: pageSize(wanted.size) });
    yield head.items;
    if (head.next_cursor === null) return;
    const first = head.items.findLast((item) => store.split("ready", item) !== null);
    let intervals: Interval[];
    try {
      const tail = await probe({ reverse: true }, wanted.size);
      yield tail;
      intervals = [{ low: first, high: tail.at(-1), ids: [...wanted.keys()] }];
    } catch (error) {
      // Nodes of the first releases cannot list a range.
      if (!isClientError(error, "invalid_request")) throw error;
      return yield* this.scan(range);
    }
    const positionOf = (item: ListedKey) => store.split("ready", item)?.[0] ?? "";
    /** The key at which the search for each job has arrived. */
    const nearest = new Map<string, string>();
    const halve = async ({ high, ids: expected, low }: Interval) => {
      const ids = expected.filter((id) => wanted.has(id));
      if (!low || !high || ids.length === 0) return [];
      const [from, to] = [BigInt(positionOf(low)), BigInt(positionOf(high))];
      if (to - from <= 1n) return [];
      const middle = store.key(
        "ready",
        `${(from + to) / 2n}`.padStart(positionOf(low).length, "0"),
      );
      for (const id of ids) nearest.set(id, middle);
      const [before, after] = await Promise.all([
        probe({ start: low.key, end: middle, reverse: true }, ids.length),
        probe({ start: middle, end: `${high.key}\0` }, ids.length),
      ]);
      // The median ignores single jobs that were released, retried or added by a slow clock.
      const [lower, upper] = [medianRevision(before), medianRevision(after)];
      const isLater = (id: string) => upper < (wanted.get(id) ?? 0);
      const isEarlier = (id: string) => !isLater(id) && lower > (wanted.get(id) ?? 0);
      intervals.push(
        { low, high: before.at(-1), ids: ids.filter(isEarlier) },
        { low: after.at(-1), high, ids: ids.filter(isLater) },
      );
      return [...before, ...after];
    };
    while (intervals.length > 0) yield (await Promise.all(intervals.splice(0).map(halve))).flat();
    const starts = [...wanted.keys()].map((id) => nearest.get(id) ?? first?.key ?? range.prefix);
    yield* this.scanOutward(range, [...new Set(starts)].sort());
  }

  /** Yields a whole range, by reading from each of `starts` to both its neighbors. */
  private async *scanOutward(range: PageOptions, starts: readonly string[]): Pages {
    let sides = starts.flatMap((start, at) => [
      this.scan({ ...range, start, end: starts[at + 1] }),
      this.scan({ ...range, start: starts[at - 1], end: start, reverse: true }),
    ]);
    while (sides.length > 0) {
      const pages = await Promise.all(sides.map((side) => side.next()));
      sides = sides.filter((_, at) => !pages[at]?.done);
      yield pages.flatMap(({ value }) => value ?? []);
    }
  }

  /** Yields a range in pages that grow. */
  private async *scan(range: PageOptions, jobs = 1): Pages {
    let cursor: string | null | undefined;
    for (let limit = pageSize(jobs); cursor !== null; limit = Math.min(PAGE_MAX, 4 * limit)) {
      const page = await this.reader.page({ ...range, cursor, limit });
      yield page.items;
      cursor = page.next_cursor;
    }
  }
}

/** Returns NaN for no items, which fails every comparison. */
const medianRevision = (items: readonly ListedKey[]): number =>
  items.map((item) => item.mod_revision).sort((a, b) => a - b)[items.length >> 1] ?? Number.NaN;
