/** The keys that a request to `GET /v1/kv` selects, and the cursors that page through them. */
import { fromAnyBase64, latin1Bytes, readLatin1, toBase64Url } from "../../base/bytes";
import { invalidRequest } from "../../model/errors";
import { endOfPrefix } from "../../model/key";
import type { KeySpan, Selection } from "../../model/txn";
import { type Key, type Revision, revision } from "../../model/types";
import { prefixFromText } from "../../service/validation";
import type { ListQuery } from "../request-schemas";

export interface ListRange {
  /** The keys that earlier pages have not returned. */
  readonly remaining: KeySpan;
  /** Undefined for ascending order. */
  readonly selection: Selection | undefined;
  /** The revision of the earlier pages, if there were any. */
  readonly pageRevision: Revision | null;
}

/** The last key of a page, and how that page was read. */
interface Cursor {
  readonly last: Key;
  readonly pageRevision: Revision | null;
  readonly isReverse: boolean;
}

const DESCENDING: Selection = {
  sortBy: "key",
  isDescending: true,
  createMin: 0,
  createMax: Number.POSITIVE_INFINITY,
  modMin: 0,
  modMax: Number.POSITIVE_INFINITY,
};

/** Throws `invalid_request` for a bound that is too long or a cursor of another listing. */
export function readListRange(query: (typeof ListQuery)["static"]): ListRange {
  const prefix = prefixFromText(query.prefix ?? "");
  const start = prefixFromText(query.start ?? "");
  const end = prefixFromText(query.end ?? "");
  const isReverse = query.reverse ?? false;
  const selection = isReverse ? DESCENDING : undefined;
  if (query.cursor === undefined) {
    return { remaining: intersect(prefix, [start], [end]), selection, pageRevision: null };
  }
  const { last, pageRevision } = decodeCursor(query.cursor, prefix, isReverse);
  const remaining = isReverse
    ? intersect(prefix, [start], [end, last])
    : intersect(prefix, [start, `${last}\0` as Key], [end]);
  return { remaining, selection, pageRevision };
}

/** Returns the keys with `prefix` that lie within all bounds. An empty end is no bound. */
function intersect(prefix: Key, starts: readonly Key[], ends: readonly Key[]): KeySpan {
  const key = [prefix, ...starts].sort().at(-1) ?? prefix;
  const [end = "" as Key] = [endOfPrefix(prefix), ...ends].filter((bound) => bound !== "").sort();
  return { key, end };
}

/**
 * Encodes an opaque cursor: `1<key>` or `2<revision>:<key>`, after an `r` for reverse order. Nodes
 * without history understand only the first format.
 */
export function encodeCursor({ isReverse, last, pageRevision }: Cursor): string {
  const position = pageRevision === null ? `1${last}` : `2${pageRevision}:${last}`;
  return toBase64Url(latin1Bytes(isReverse ? `r${position}` : position));
}

function decodeCursor(encoded: string, prefix: Key, isReverse: boolean): Cursor {
  const text = readLatin1(fromAnyBase64(encoded) ?? new Uint8Array());
  const [, reverse, digits, key = ""] = /^(r)?(?:1|2([0-9]{1,16}):)(.+)$/s.exec(text) ?? [];
  const pageRevision = digits === undefined ? null : revision(Number(digits));
  const cursor = { last: key as Key, pageRevision, isReverse: reverse !== undefined };
  if (key === "" || encodeCursor(cursor) !== encoded || !key.startsWith(prefix)) {
    throw invalidRequest("the cursor is not a next_cursor for this prefix");
  }
  if (cursor.isReverse === isReverse) return cursor;
  throw invalidRequest("the cursor is for the opposite order; pass the same reverse on every page");
}
