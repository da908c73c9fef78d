/** Finds the watchers of a key with one exact lookup, plus one per prefix length in use. */
import { isWithin, type KeySpan } from "../../model/txn";
import type { Key } from "../../model/types";
import { isPrefix } from "../../model/watch";

type Watchers<Watcher> = Map<Key, Set<Watcher>>;

export class WatchIndex<Watcher> {
  readonly #byKey: Watchers<Watcher> = new Map();
  /** Prefix watchers, grouped by prefix length. */
  readonly #byPrefix = new Map<number, Watchers<Watcher>>();
  /** Watchers of other ranges, which are scanned linearly. */
  readonly #ranges = new Map<Watcher, readonly KeySpan[]>();

  /** The number of steps that `find` takes for a key without watchers. */
  get lookupCost(): number {
    return 1 + this.#byPrefix.size + this.#ranges.size;
  }

  add(watcher: Watcher, spans: readonly KeySpan[]): void {
    for (const span of spans) {
      if (span.end === null) addWatcher(this.#byKey, span.key, watcher);
      else if (isPrefix(span)) {
        const prefixes = this.#byPrefix.getOrInsertComputed(span.key.length, () => new Map());
        addWatcher(prefixes, span.key, watcher);
      }
    }
    const ranges = spans.filter((span) => span.end !== null && !isPrefix(span));
    if (ranges.length > 0) this.#ranges.set(watcher, ranges);
  }

  remove(watcher: Watcher, spans: readonly KeySpan[]): void {
    for (const { end, key } of spans) {
      const prefixes = this.#byPrefix.get(key.length);
      if (end === null) removeWatcher(this.#byKey, key, watcher);
      else if (prefixes !== undefined) {
        removeWatcher(prefixes, key, watcher);
        if (prefixes.size === 0) this.#byPrefix.delete(key.length);
      }
    }
    this.#ranges.delete(watcher);
  }

  /**
   * Calls `found` for each watcher of a key, possibly more than once if its spans overlap. This
   * runs for every change, so it avoids allocating when there are no watchers.
   */
  find(key: Key, found: (watcher: Watcher) => void): void {
    this.#byKey.get(key)?.forEach(found);
    if (this.#byPrefix.size > 0) {
      for (const [length, watchers] of this.#byPrefix) {
        if (length <= key.length) watchers.get(key.slice(0, length) as Key)?.forEach(found);
      }
    }
    if (this.#ranges.size > 0) {
      for (const [watcher, spans] of this.#ranges) {
        if (spans.some((span) => isWithin(key, span))) found(watcher);
      }
    }
  }
}

function addWatcher<Watcher>(watchers: Watchers<Watcher>, key: Key, watcher: Watcher): void {
  watchers.getOrInsertComputed(key, () => new Set()).add(watcher);
}

function removeWatcher<Watcher>(watchers: Watchers<Watcher>, key: Key, watcher: Watcher): void {
  const existing = watchers.get(key);
  existing?.delete(watcher);
  if (existing?.size === 0) watchers.delete(key);
}
