/**
 * Finds the state key of a job by its ID, at one revision. That takes a search, because the ID is
 * the last part of a key such as `ready/POSITION/ID` (see `store.ts`).
 *
 *     the job is                   it is found by
 *     dead                         reading `dead/ID`
 *     delayed for long             reading its hint, a key that holds its POSITION
 *     ready                        a binary search; see `ready-search.ts`
 *     active or briefly delayed    scanning the folder, where it is usually near the start
 *
 * `lookUp` tries the first two, and `find` the others. At worst it reads every state key, so its
 * result is always exact. One search can look for many jobs; see `shared-search.ts`.
 *
 * There is no index by ID, because every job would pay for it.
 */

import type { RevisionReader } from "../keys/revision-reader";
import type { KeyValue } from "../model/responses";
import { ReadySearch, type WantedJobs } from "./ready-search";
import { scan } from "./scan";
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
    const { reader, store } = this;
    const keysOf = (prefix: string) => scan(reader, { prefix, keysOnly: true }, wanted.size);
    const searches = [
      {
        folder: "ready" as const,
        pages: new ReadySearch(store, reader, wanted).pages(),
        keysRead: 0,
      },
      { folder: "delayed" as const, pages: keysOf(store.waitingPrefix("delayed")), keysRead: 0 },
      { folder: "active" as const, pages: keysOf(store.key("active")), keysRead: 0 },
    ];
    // The search that has read the least goes next, so a long folder does not delay the others.
    for (let next = searches[0]; next; next = searches.sort((a, b) => a.keysRead - b.keysRead)[0]) {
      if (wanted.size === 0) return;
      const { folder } = next;
      const { done, value: items = [] } = await next.pages.next();
      if (done) searches.shift();
      next.keysRead += items.length;
      for (const item of items) {
        const id = store.split(folder, item)?.[1];
        if (id !== undefined && wanted.has(id)) yield { id, folder, key: item.key };
      }
    }
  }

  /** Parses `item`, and returns null unless it is the state key of `job`. */
  private check(folder: StateFolder, item: KeyValue | null | undefined, job: KeyValue) {
    if (!item) return null;
    const [part, entry] = this.store.parse(folder, item);
    return entry !== null && isStateOf(job, entry) ? { folder, part, entry, item } : null;
  }
}
