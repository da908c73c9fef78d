/**
 * Finds the key prefixes that hold the most memory, as `du` does for directories:
 *
 *     key             bytes        ranking
 *     app/jobs/1      300          app/          700
 *     app/jobs/2      200          app/jobs/     500
 *     app/settings    200          logs/2027/    400    `logs/` has the same keys; it is left out
 *     logs/2027/a     400          motd          150    a key without a prefix is listed itself
 *     motd            150
 *
 * It takes one pass over the index. Keys arrive in order, so only the prefixes of the current key
 * and the largest finished ones are in memory.
 */
import type { Sliced } from "../../base/sliced";
import { USAGE_DEPTH_MAX, USAGE_PREFIX_BYTES_MAX } from "../../model/limits";
import { sideFolder } from "../../model/queue/keys";
import type { KeyRange } from "../../model/rights";
import { spanOfPrefix } from "../../model/txn";
import type { Key } from "../../model/types";
import type { KeyUsage, PrefixQuery, PrefixUsage, StateUsage } from "../../model/usage";
import { NO_DEADLINE } from "./item-bytes";
import { NO_SLOT } from "./item-memory";
import type { KeyId } from "./key-index";
import { VERSION_BYTES } from "./kv-state";
import { KEY_BYTES, TTL_BYTES } from "./memory-usage";
import type { ReadView } from "./read-view";
import { versionAt } from "./reads";
import { WINDOW_BYTES } from "./windows";

/** Namespaces and etcd's users separate the parts of a key with `/`, and the drivers with `:`. */
const isSeparator = (code: number): boolean => code === 0x2f || code === 0x3a;

/** How many old versions of a key are read in the time that it takes to visit one key. */
const VERSIONS_PER_UNIT = 4;

const [RESULTS, ONCE_MARKERS] = [sideFolder("done"), sideFolder("once")];

interface Tally {
  keys: number;
  keyBytes: number;
  historyBytes: number;
}

/** A prefix whose keys are still arriving. */
interface OpenPrefix extends Tally {
  readonly prefix: Key;
  /** The size of the largest prefix within it. */
  innerBytesMax: number;
}

const sizeOf = ({ historyBytes, keyBytes }: KeyUsage): number => keyBytes + historyBytes;

/**
 * Measures the keys and their history at the view's revision. The history has two lower bounds:
 * `compactedRevision` is the oldest readable revision, and `eventsFrom` is the oldest whose changes
 * are retained. A compaction makes them equal. In a new history, `eventsFrom` is one higher.
 *
 * `ReadRunner` pins the view before the scan first pauses, which protects the view's revisions from
 * compaction. It must not be pinned earlier, because the scan first extends it to all the history.
 */
export function* measurePrefixes(
  view: ReadView,
  query: PrefixQuery,
): Sliced<Pick<StateUsage, "keptJobs" | "prefixes" | "selected">> {
  const { compactedRevision, eventsFrom, versions } = view.state;
  view.include(compactedRevision);
  const ranking = new PrefixRanking(query);
  // Many small queues can fill the quota without any of their prefixes being among the largest.
  const keptJobs: Tally = { keys: 0, keyBytes: 0, historyBytes: 0 };
  const { state } = view;

  /** Adds up the key's versions, newest first. */
  function* addKey(key: Key, id: KeyId): Sliced<void> {
    const tally: Tally = { keys: 0, keyBytes: 0, historyBytes: 0 };
    let slot = versionAt(state, key, id, view.revision);
    for (let count = 1; slot !== NO_SLOT; count++, slot = versions.before(slot)) {
      const { byteLength, deadlineMs, isTombstone, modRevision, windows } = versions.open(slot);
      const isCurrent = count === 1 && !isTombstone;
      // A version from before `eventsFrom` is the last to count, because compaction frees all older
      // ones. If it is a tombstone, compaction frees it too.
      const isCompacted = modRevision < eventsFrom;
      if (isCurrent) {
        tally.keys = 1;
        const ttlBytes = deadlineMs === NO_DEADLINE ? 0 : TTL_BYTES;
        tally.keyBytes = byteLength + KEY_BYTES + ttlBytes + windows.length * WINDOW_BYTES;
      } else if (!isTombstone || !isCompacted) {
        tally.historyBytes += byteLength + VERSION_BYTES + windows.length * WINDOW_BYTES;
      }
      if (isCompacted) break;
      // The loop continues from `slot`, so it pauses only at a version that the pin surely retains.
      const isPinned = modRevision > compactedRevision;
      if (count % VERSIONS_PER_UNIT === 0 && isPinned) yield 1;
    }
    if (sizeOf(tally) > 0) ranking.add(key, tally);
    if (key.includes(RESULTS) || key.includes(ONCE_MARKERS)) addTo(keptJobs, tally);
    yield 1 + (key.length >> 10);
  }

  for (const range of query.ranges) {
    const span = overlap(range, spanOfPrefix(query.prefix));
    if (span !== null) for (const [key, id] of versions.retained(span)) yield* addKey(key, id);
    yield 1;
  }
  return { ...ranking.finish(), keptJobs };
}

/** An empty `end` means that a range has no upper bound. */
function overlap(one: KeyRange, other: KeyRange): KeyRange | null {
  const { key } = one.key > other.key ? one : other;
  const end = one.end === "" || (other.end !== "" && other.end < one.end) ? other.end : one.end;
  return end === "" || key < end ? { key, end } : null;
}

class PrefixRanking {
  readonly #limit: number;
  /** The prefix of the query. */
  readonly #root: OpenPrefix;
  /** The longer prefixes of the last key, shortest first. */
  readonly #open: OpenPrefix[] = [];
  readonly #largest: PrefixUsage[] = [];

  constructor({ limit, prefix }: PrefixQuery) {
    this.#limit = limit;
    this.#root = openPrefix(prefix);
  }

  /** Keys must be added in ascending order. */
  add(key: Key, usage: KeyUsage): void {
    while (!key.startsWith(this.#innermost.prefix)) this.#close();
    const end = Math.min(key.length, this.#root.prefix.length + USAGE_PREFIX_BYTES_MAX);
    const open = this.#open;
    for (let at = this.#innermost.prefix.length; at < end && open.length < USAGE_DEPTH_MAX; at++) {
      if (isSeparator(key.charCodeAt(at))) open.push(openPrefix(key.slice(0, at + 1) as Key));
    }
    addTo(this.#innermost, usage);
    if (open.length === 0 && this.#isAmongLargest(usage)) this.#rank(cut(key, end), "key", usage);
  }

  finish(): Pick<StateUsage, "prefixes" | "selected"> {
    while (this.#open.length > 0) this.#close();
    const { historyBytes, keyBytes, keys } = this.#root;
    return { prefixes: this.#largest, selected: { keys, keyBytes, historyBytes } };
  }

  get #innermost(): OpenPrefix {
    return this.#open.at(-1) ?? this.#root;
  }

  /** Ranks the innermost prefix, which is complete, and adds it to the enclosing one. */
  #close(): void {
    const closed = this.#innermost;
    this.#open.pop();
    const outer = this.#innermost;
    addTo(outer, closed);
    outer.innerBytesMax = Math.max(outer.innerBytesMax, sizeOf(closed));
    // If a longer prefix has the same keys, it describes them better.
    const isRedundant = closed.innerBytesMax === sizeOf(closed);
    if (!isRedundant && this.#isAmongLargest(closed)) this.#rank(closed.prefix, "prefix", closed);
  }

  #isAmongLargest(usage: KeyUsage): boolean {
    const last = this.#largest[this.#limit - 1];
    return last === undefined || sizeOf(usage) > sizeOf(last);
  }

  #rank(prefix: Key, kind: "key" | "prefix", usage: KeyUsage): void {
    const isKey = kind === "key";
    const { historyBytes, keyBytes, keys } = usage;
    const at = this.#largest.findLastIndex((other) => sizeOf(other) >= sizeOf(usage)) + 1;
    this.#largest.splice(at, 0, { prefix, isKey, keys, keyBytes, historyBytes });
    if (this.#largest.length > this.#limit) this.#largest.pop();
  }
}

function openPrefix(prefix: Key): OpenPrefix {
  return { prefix, keys: 0, keyBytes: 0, historyBytes: 0, innerBytesMax: 0 };
}

function addTo(sum: Tally, { historyBytes, keyBytes, keys }: KeyUsage): void {
  sum.keys += keys;
  sum.keyBytes += keyBytes;
  sum.historyBytes += historyBytes;
}

/** Shortens a key to at most `length` bytes, without splitting a UTF-8 sequence. */
function cut(key: Key, length: number): Key {
  let end = length;
  while (end > length - 3 && (key.charCodeAt(end) & 0xc0) === 0x80) end--;
  return key.slice(0, end) as Key;
}
