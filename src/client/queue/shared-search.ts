/**
 * Lets concurrent calls search a queue together, so that 100 calls of `cancel` do not read the same
 * pages 100 times. The calls that are waiting form a *round*, which looks for all their jobs.
 *
 * Each call reads at its own revision, so a round only suggests a key, which the call then checks.
 * `findState` tries these steps until one finds the job:
 *
 * 1. A direct lookup, for a job that is dead or has a hint.
 * 2. A round at the latest revision of its callers. This usually succeeds.
 * 3. A round at the call's own revision, in case a worker has moved the job in between.
 * 4. A search of its own. So no result and no error depends on another call.
 *
 * A lone call skips steps 2 and 3. A round ends when its last caller has left.
 */

import { groupBy } from "../../base/group-by";
import type { CallOptions } from "../http/call";
import { onAbort } from "../http/signals";
import { RevisionReader } from "../keys/revision-reader";
import { TIMEOUT_MS_MAX } from "../model/limits";
import type { KeyValue } from "../model/responses";
import { type Candidate, type FoundState, StateSearch } from "./search";
import type { QueueStore } from "./store";

/** Further calls gather for the next round. With only one, a long search would delay all others. */
const ROUNDS_MAX = 4;

interface Query {
  readonly id: string;
  readonly job: KeyValue;
  readonly revision: number;
  /** Whether the search must read `revision`, and not a later one. */
  readonly isExact: boolean;
}

interface Waiter extends Query {
  readonly settle: (candidate: Candidate | null) => void;
  onSettled?: () => void;
}

/** The queues that are being searched, by name, for each `searchScope`. */
const searches = new WeakMap<object, Map<string, SharedSearch>>();

/** Returns the state of `job` at the revision of `reader`, or null if it is no job's value. */
export async function findState(
  store: QueueStore,
  reader: RevisionReader,
  id: string,
  job: KeyValue,
): Promise<FoundState | null> {
  const own = new StateSearch(store, reader);
  const known = await own.lookUp(id, job);
  if (known !== null) return known;
  const scope = store.client.searchScope.current;
  const byName = searches.get(scope) ?? new Map<string, SharedSearch>();
  const shared = byName.get(store.name) ?? new SharedSearch(store);
  searches.set(scope, byName.set(store.name, shared));
  const isAlone = ++shared.callers === 1;
  try {
    for (const isExact of isAlone ? [] : [false, true]) {
      const query = { id, job, revision: reader.revision ?? 0, isExact };
      const candidate = await shared.suggest(query, reader.bounds());
      const found = candidate && (await own.confirm(candidate, job));
      if (found !== null) return found;
    }
    return await own.find(id, job);
  } finally {
    if (--shared.callers === 0) byName.delete(store.name);
  }
}

class SharedSearch {
  callers = 0;
  /** The calls that wait for the next round. */
  private readonly waiting = new Set<Waiter>();
  private isGathering = false;
  private rounds = 0;

  constructor(private readonly store: QueueStore) {}

  /** Returns the likely state key of a job. Returns null after a failure, abort or timeout. */
  suggest(query: Query, { signal, timeoutMs = TIMEOUT_MS_MAX }: CallOptions) {
    const { runtime } = this.store.client.calls;
    return new Promise<Candidate | null>((resolve) => {
      if (signal?.aborted) return resolve(null);
      const settle = (candidate: Candidate | null) => {
        cancelTimer();
        stopListening();
        this.waiting.delete(waiter);
        waiter.onSettled?.();
        resolve(candidate);
      };
      const waiter: Waiter = { ...query, settle };
      const cancelTimer = runtime.after(Math.ceil(timeoutMs), () => settle(null));
      const stopListening = onAbort(runtime, signal, () => settle(null));
      this.waiting.add(waiter);
      this.schedule();
    });
  }

  private schedule(): void {
    if (this.isGathering || this.rounds === ROUNDS_MAX || this.waiting.size === 0) return;
    const { runtime } = this.store.client.calls;
    const start = () => void this.runRound();
    this.isGathering = true;
    if (runtime.defer) runtime.defer(start);
    else runtime.after(0, start);
  }

  private async runRound(): Promise<void> {
    const waiters = [...this.waiting];
    this.waiting.clear();
    this.isGathering = false;
    this.rounds++;
    const latest = waiters.reduce((max, { revision }) => Math.max(max, revision), 0);
    const groups = groupBy(waiters, ({ isExact, revision }) => (isExact ? revision : latest));
    // After a failure, each caller continues by itself and gets its own error.
    await Promise.allSettled([...groups].map(([at, group]) => this.search(at, group)));
    for (const { settle } of waiters) settle(null);
    this.rounds--;
    this.schedule();
  }

  private async search(revision: number, waiters: readonly Waiter[]): Promise<void> {
    const { store } = this;
    const abort = new AbortController();
    const bounds = { signal: abort.signal, timeoutMs: TIMEOUT_MS_MAX };
    const reader = new RevisionReader(store.client.calls, { revision }, () => bounds);
    const byId = groupBy(waiters, ({ id }) => id);
    const unsettled = new Map([...byId].map(([id, group]) => [id, new Set(group)]));
    const wanted = new Map(waiters.map(({ id, job }) => [id, job.mod_revision]));
    for (const waiter of waiters) {
      waiter.onSettled = () => {
        const others = unsettled.get(waiter.id);
        if (others?.delete(waiter) && others.size === 0) wanted.delete(waiter.id);
        if (wanted.size === 0) abort.abort();
      };
    }
    // The search for a job that has ended since its caller's revision would read every key.
    const dropIfEnded = async ({ id, job, settle }: Waiter) => {
      const [current, dead] = await reader.getMany([job.key, store.key("dead", id)]);
      if (dead || current?.mod_revision !== job.mod_revision) settle(null);
    };
    await Promise.all(waiters.filter((waiter) => waiter.revision < revision).map(dropIfEnded));
    for await (const candidate of new StateSearch(store, reader).candidates(wanted)) {
      for (const { settle } of unsettled.get(candidate.id) ?? []) settle(candidate);
    }
  }
}
