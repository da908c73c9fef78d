/** Finds the watchers of a key: a look-up for the key, and one for each length of prefix in use. */
import { isWithin, type KeySpan } from "../../model/txn";
import type { Key } from "../../model/types";
import { isPrefix } from "../../model/watch";

type Watchers<Watcher> = Map<Key, Set<Watcher>>;

export class WatchIndex<Watcher> {
  readonly #byKey: Watchers<Watcher> = new Map();
  /** By the length of the prefix. */
  readonly #byPrefix = new Map<number, Watchers<Watcher>>();
  /** What is neither a key nor a prefix. */
  readonly #ranges = new Map<Watcher, readonly KeySpan[]>();

  add(watcher: Watcher, spans: readonly KeySpan[]): void {
    for (const span of spans) {
      if (span.end === null) put(this.#byKey, span.key, watcher);
      else if (isPrefix(span)) {
        const { length } = span.key;
        const prefixes = this.#byPrefix.get(length) ?? new Map();
        put(prefixes, span.key, watcher);
        this.#byPrefix.set(length, prefixes);
      }
    }
    const ranges = spans.filter((span) => span.end !== null && !isPrefix(span));
    if (ranges.length > 0) this.#ranges.set(watcher, ranges);
  }

  remove(watcher: Watcher, spans: readonly KeySpan[]): void {
    for (const { end, key } of spans) {
      const prefixes = this.#byPrefix.get(key.length);
      if (end === null) take(this.#byKey, key, watcher);
      else if (prefixes !== undefined) {
        take(prefixes, key, watcher);
        if (prefixes.size === 0) this.#byPrefix.delete(key.length);
      }
    }
    this.#ranges.delete(watcher);
  }

  /**
   * Tells `found` the watchers of a key; one whose ranges overlap maybe more than once. It is asked
   * for every change, so it makes nothing where there are none.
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

function put<Watcher>(watchers: Watchers<Watcher>, key: Key, watcher: Watcher): void {
  const there = watchers.get(key);
  if (there === undefined) watchers.set(key, new Set([watcher]));
  else there.add(watcher);
}

function take<Watcher>(watchers: Watchers<Watcher>, key: Key, watcher: Watcher): void {
  const there = watchers.get(key);
  there?.delete(watcher);
  if (there?.size === 0) watchers.delete(key);
}
