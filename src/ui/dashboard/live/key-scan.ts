/**
 * Reads key names in bounded steps. If a page ends inside a subfolder, the scan skips to the keys
 * after it, and returns to the subfolder later. A large folder therefore hides no other folder.
 */
import type { Client, ListedKey } from "../../../client/index";

const KEYS_PER_REQUEST = 500;
/** The budget of a step, which is about 10,000 short keys. */
const STEP_BYTES_MAX = 1_000_000;
/** A request counts as at least this, which bounds the number of requests. */
const REQUEST_BYTES_MIN = 25_000;
/** A longer bound may not fit in a URL. */
const BOUND_LENGTH_MAX = 500;

interface Range {
  readonly prefix: string;
  readonly start?: string;
  readonly cursor?: string;
}

export interface KeyScan {
  /** Sorted by key. */
  readonly items: readonly ListedKey[];
  /** The ranges that the next step reads. */
  readonly remaining: readonly Range[];
  readonly requestCount: number;
  /** The revision of the store when the first page was read. */
  readonly revision?: number | undefined;
  /** Whether a prefix has more than one page of keys. */
  readonly isLarge: boolean;
}

export function startScan(prefixes: readonly string[]): KeyScan {
  const remaining = prefixes.map((prefix) => ({ prefix }));
  return { items: [], remaining, requestCount: 0, isLarge: false };
}

/** Whether the scan has a result and nothing left to read. */
export const isComplete = (scan: KeyScan | undefined): boolean => scan?.remaining.length === 0;

/** Runs one step. With a `folder`, the scan does not return to the subfolders that it skips. */
export async function continueScan(
  client: Pick<Client, "page">,
  scan: KeyScan,
  folder?: string,
  isNeeded = () => true,
): Promise<KeyScan> {
  const [items, remaining] = [[...scan.items], [...scan.remaining]];
  const isWanted = ({ prefix }: Range) =>
    folder === undefined || !prefix.includes("/", folder.length);
  let { isLarge, requestCount, revision } = scan;
  for (let bytes = 0; bytes < STEP_BYTES_MAX && isNeeded(); requestCount++) {
    const range = remaining.shift();
    if (range === undefined) break;
    const page = await client.page({ ...range, keysOnly: true, limit: KEYS_PER_REQUEST });
    revision ??= page.revision;
    items.push(...page.items);
    bytes += Math.max(REQUEST_BYTES_MIN, JSON.stringify(page.items).length);
    if (page.next_cursor === null) continue;
    isLarge = true;
    remaining.push(...rangesAfter(range.prefix, page.items, page.next_cursor).filter(isWanted));
  }
  items.sort((one, other) => (one.key < other.key ? -1 : 1));
  return { items, remaining, requestCount, revision, isLarge };
}

/**
 * Splits the keys after a page into those after the last key's group, and that group's rest.
 *
 * For example, a page that ends at `a/b/7` is in the group `a/`. The scan continues at `a0`,
 * because `0` is the character after `/`, and returns to the rest of `a/` later.
 */
function rangesAfter(prefix: string, items: readonly ListedKey[], cursor: string): Range[] {
  const last = items.at(-1);
  if (last === undefined || last.key_encoding !== undefined) return [{ prefix, cursor }];
  // Unlike a cursor, a start remains valid after a compaction.
  const position = last.key.length < BOUND_LENGTH_MAX ? { start: `${last.key}\0` } : { cursor };
  const name = last.key.slice(0, -1).slice(prefix.length, BOUND_LENGTH_MAX);
  // A name such as `cart:` is also a group, if it fills the page.
  const [part] = /^.*?\/|^.*?[:._-]/s.exec(name) ?? [""];
  const group = prefix + part;
  const isGroup = part.endsWith("/") || (part !== "" && items[0]?.key.startsWith(group));
  if (!isGroup) return [{ prefix, ...position }];
  const start = group.slice(0, -1) + String.fromCharCode(group.charCodeAt(group.length - 1) + 1);
  return [
    { prefix, start },
    { prefix: group, ...position },
  ];
}
