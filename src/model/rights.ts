/** Combines an account's own rights with those of its roles. */
import {
  CLUSTER_RIGHTS,
  type ClusterRight,
  FIRST_KEY,
  type KeyAccess,
  type Rights,
  ROOT_ROLE,
  type Role,
} from "./account";
import { isEmptySpan, type KeySpan, spanOfPrefix } from "./txn";
import type { Key } from "./types";

/** The keys from `key` up to `end`, exclusive. An empty `end` means no upper bound. */
export interface KeyRange extends KeySpan {
  readonly end: Key;
}

/** The rights that requests are checked against. The ranges are sorted and disjoint. */
export interface EffectiveRights {
  readonly readable: readonly KeyRange[];
  readonly writable: readonly KeyRange[];
  readonly cluster: ClusterRight;
}

export const ALL_KEYS: KeyRange = spanOfPrefix("" as Key);

export function combineRights(own: Rights, roles: readonly Role[]): EffectiveRights {
  if (roles.some(({ name }) => name === ROOT_ROLE)) {
    return { readable: [ALL_KEYS], writable: [ALL_KEYS], cluster: "administer" };
  }
  const permissions = roles.flatMap((role) => role.permissions);
  const ranges = (prefixes: readonly Key[], except: KeyAccess) => {
    const granted = permissions.filter(({ access }) => access !== except).map(toRange);
    // Before roles existed, a span had to lie within one prefix. Such entries must apply as before.
    return merge([...prefixes.map(spanOfPrefix), ...granted], roles.length > 0);
  };
  const holders = [own, ...roles];
  return {
    readable: ranges(own.read, "write"),
    writable: ranges(own.write, "read"),
    cluster: CLUSTER_RIGHTS.findLast((right) => holders.some((h) => h.cluster === right)) ?? "none",
  };
}

/** No key is empty, so a range from the first key also covers the empty prefix. */
function toRange({ end, key }: KeySpan): KeyRange {
  if (end === null) return { key, end: `${key}\0` as Key };
  return { key: key === FIRST_KEY ? ALL_KEYS.key : key, end };
}

function merge(ranges: KeyRange[], joinsAdjacent: boolean): KeyRange[] {
  const merged: KeyRange[] = [];
  for (const range of ranges.sort(byKey)) {
    const last = merged.at(-1);
    if (last?.end === "") break;
    if (last === undefined || last.end < range.key || (last.end === range.key && !joinsAdjacent)) {
      merged.push(range);
    } else if (range.end === "" || range.end > last.end) {
      merged[merged.length - 1] = { key: last.key, end: range.end };
    }
  }
  return merged;
}

export const byKey = (a: KeySpan, b: KeySpan): number =>
  Number(a.key > b.key) - Number(a.key < b.key);

/** The position of the last range that starts at or before `key`, or -1. */
function findRange(ranges: readonly KeyRange[], key: Key): number {
  let [low, high] = [0, ranges.length];
  while (low < high) {
    const middle = (low + high) >>> 1;
    if ((ranges[middle]?.key ?? key) <= key) low = middle + 1;
    else high = middle;
  }
  return low - 1;
}

/** Whether one of the ranges contains the whole span. */
export function covers(ranges: readonly KeyRange[], span: KeySpan): boolean {
  // An empty span reveals nothing and changes nothing.
  if (isEmptySpan(span)) return true;
  const limit = ranges[findRange(ranges, span.key)]?.end;
  if (limit === undefined || limit === "") return limit === "";
  return span.end === null ? span.key < limit : span.end !== "" && span.end <= limit;
}

/** The keys that lie in both lists. */
export const intersection = (one: readonly KeyRange[], other: readonly KeyRange[]): KeyRange[] =>
  one.flatMap((a) => other.map((b) => overlap(a, b)).filter((range) => !isEmptySpan(range)));

const overlap = (a: KeyRange, b: KeyRange): KeyRange => ({
  key: byKey(a, b) > 0 ? a.key : b.key,
  end: a.end === "" || (b.end !== "" && b.end < a.end) ? b.end : a.end,
});

/** Whether some key lies in both lists: then a range of one starts within a range of the other. */
export const sharesKeys = (one: readonly KeyRange[], other: readonly KeyRange[]): boolean =>
  one.some(({ key }) => covers(other, { key, end: null })) ||
  other.some(({ key }) => covers(one, { key, end: null }));
