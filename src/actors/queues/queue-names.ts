/**
 * Knows the names of the queues. A queue is not registered anywhere, so a node scans all keys when
 * the names are first requested. From then on, it matches each key that an entry writes. That also
 * covers imports and the clients of earlier releases. Nothing here is replicated.
 */
import { matcherOf } from "../../base/search";
import { type Sliced, sortInSlices } from "../../base/sliced";
import { type RequestError, shuttingDown, timedOut } from "../../model/errors";
import { textOfKey } from "../../model/key";
import type { QueueRange } from "../../model/queue/requests";
import type { Done } from "../../model/request";
import type { Key } from "../../model/types";
import type { KvReader } from "../../store/kv/kv-reader";
import { foldersOf } from "../../store/kv/queue/queue-monitor";
import type { Module } from "../raft/module";
import type { Clock } from "../runtime/clock";
import type { Deadline, Deadlines } from "../runtime/deadlines";
import { runInSlices } from "../runtime/slices";
import { QueueChanges } from "./queue-changes";

/** The names are dropped if nothing requests them for this long, so that writes pay nothing. */
const UNUSED_MS = 10 * 60_000;
const SCAN_SLICE_KEYS = 256;
/** `mayBeInUse` searches six prefixes. */
const VERIFY_UNITS = 20;

export interface QueueNamesOptions {
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  readonly projection: Pick<KvReader, "changes" | "queues">;
}

interface Registry {
  /** It has every queue once the scan is complete, and possibly queues that are gone. */
  readonly names: Set<Key>;
  readonly changes: QueueChanges;
  /** The number of names after the last time that all were verified. */
  verifiedCount: number;
  isComplete: boolean;
  cancelScan: () => void;
}

export class QueueNames implements Module {
  readonly #options: QueueNamesOptions;
  #registry: Registry | null = null;
  /** The requests that wait for the scan. */
  readonly #waiting = new Map<Done<null>, Deadline>();
  #unusedTimer: unknown = null;
  #isStopped = false;

  constructor(options: QueueNamesOptions) {
    this.#options = options;
  }

  /** Calls back once `select` knows all names. After a timeout, the scan continues. */
  whenKnown(timeoutMs: number, done: Done<null>): void {
    const { clock, deadlines } = this.#options;
    if (this.#isStopped) {
      done(shuttingDown(null));
      return;
    }
    clock.clearTimeout(this.#unusedTimer);
    this.#unusedTimer = clock.setTimeout(() => this.#drop(), UNUSED_MS);
    if (this.#registry?.isComplete) {
      done(null);
      return;
    }
    const expire = () => {
      this.#waiting.delete(done);
      done(timedOut("this node is still searching its keys for queues; try again", null));
    };
    this.#waiting.set(done, deadlines.add(clock.nowMs() + timeoutMs, expire));
    if (this.#registry === null) this.#scan();
  }

  /**
   * Returns the names of a page, and one more if there is another page. Returns null if the names
   * were dropped after `whenKnown`.
   */
  *select({ after, isReadable, limit, prefix, search }: QueueRange): Sliced<Key[] | null> {
    if (!this.#registry?.isComplete) return null;
    const { names } = this.#registry;
    yield* this.#dropUnused(this.#registry);
    const matches = search === undefined ? null : matcherOf(search);
    const candidates: Key[] = [];
    for (const name of names) {
      const isInRange = name.startsWith(prefix) && (after === null || name > after);
      const isWanted = isInRange && (matches?.(textOfKey(name) ?? "") ?? true);
      if (isWanted && isReadable?.(name)) candidates.push(name);
      yield matches === null ? 0.25 : 1;
    }
    const page: Key[] = [];
    for (const name of yield* sortInSlices(candidates, (one, other) => (one < other ? -1 : 1))) {
      if (!this.#options.projection.queues.mayBeInUse(name)) names.delete(name);
      else if (page.push(name) > limit) break;
      yield VERIFY_UNITS;
    }
    return page;
  }

  /** A page verifies only its own names, so all are verified whenever their number has doubled. */
  *#dropUnused(registry: Registry): Sliced<void> {
    const { names } = registry;
    if (names.size <= 2 * registry.verifiedCount) return;
    for (const name of names) {
      if (!this.#options.projection.queues.mayBeInUse(name)) names.delete(name);
      yield VERIFY_UNITS;
    }
    registry.verifiedCount = names.size;
  }

  onEntryApplied(): void {
    const registry = this.#registry;
    const isRead = registry?.changes.read((queue, folder, key, isDelete) => {
      if (!isDelete) this.#match(registry, queue, folder, key);
    });
    if (isRead === false) this.#restart();
  }

  onInstalled(): void {
    this.#restart();
  }

  stop(): void {
    this.#isStopped = true;
    this.#options.clock.clearTimeout(this.#unusedTimer);
    this.#drop();
    this.#settle(shuttingDown(null));
  }

  #restart(): void {
    this.#drop();
    if (this.#waiting.size > 0) this.#scan();
  }

  #drop(): void {
    this.#registry?.cancelScan();
    this.#registry = null;
  }

  #scan(): void {
    const { clock, projection } = this.#options;
    const changes = new QueueChanges(projection.changes);
    const registry: Registry = {
      names: new Set(),
      changes,
      verifiedCount: 0,
      isComplete: false,
      cancelScan() {},
    };
    this.#registry = registry;
    registry.cancelScan = runInSlices(clock, SCAN_SLICE_KEYS, this.#matchAll(registry), () => {
      registry.isComplete = true;
      this.#settle(null);
    });
  }

  *#matchAll(registry: Registry): Sliced<void> {
    for (const key of this.#options.projection.queues.allKeys()) {
      for (const [queue, folder] of foldersOf(key)) this.#match(registry, queue, folder, key);
      yield 1;
    }
  }

  #match({ names }: Registry, queue: Key, folder: string, key: Key): void {
    if (!names.has(queue) && this.#options.projection.queues.isKeyOf(queue, folder, key)) {
      names.add(queue);
    }
  }

  #settle(error: RequestError | null): void {
    for (const [done, deadline] of [...this.#waiting]) {
      this.#waiting.delete(done);
      this.#options.deadlines.cancel(deadline);
      done(error);
    }
  }
}
