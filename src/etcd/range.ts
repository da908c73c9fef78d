/** Ranges: which keys are read, and what is answered of them. */

import { compareBytes } from "../base/bytes";
import { UNRECOGNIZED } from "../grpc/schema";
import type { KeyValue } from "../model/types";
import { etcdError } from "./errors";
import { bytesOfValue, keyValueOf, toEtcd } from "./mapping";
import type { Draft, Message } from "./protocol/messages";

type Request = Message<"RangeRequest">;

/** What is read for a request: where it filters or sorts, all of the span. */
export interface Reading {
  /** At most so many items. */
  readonly limit: number;
  readonly keysOnly: boolean;
}

/** **Errors**: `emptyKey`, `invalidSort`. */
export function assertRange({ key, sort_order, sort_target }: Request): void {
  if (key.length === 0) throw etcdError("emptyKey");
  if (sort_order === UNRECOGNIZED || sort_target === UNRECOGNIZED) throw etcdError("invalidSort");
}

export function readingOf(request: Request): Reading {
  const { count_only, keys_only, limit, sort_order, sort_target } = request;
  const isInOrder = sort_target === "KEY" && sort_order !== "DESCEND";
  const isPlain = isInOrder && !hasFilters(request);
  const most = isPlain && limit > 0 ? limit : Number.POSITIVE_INFINITY;
  return { limit: count_only ? 0 : most, keysOnly: keys_only && sort_target !== "VALUE" };
}

/** What is answered of the items that were read of a span, which has `count` in all. */
export function selected(
  request: Request,
  { count, items }: { readonly count: number; readonly items: readonly KeyValue[] },
): Draft<"RangeResponse"> {
  const { count_only, keys_only, limit } = request;
  if (count_only) return { count };
  const isCut = items.length < count;
  const left = sorted(request, hasFilters(request) ? items.filter(filterOf(request)) : items);
  const kept = limit > 0 ? left.slice(0, limit) : left;
  const kvs = kept.map(keyValueOf);
  return {
    kvs: keys_only ? kvs.map((kv) => ({ ...kv, value: undefined })) : kvs,
    count,
    more: isCut || kept.length < left.length,
  };
}

const hasFilters = (request: Request): boolean =>
  request.min_mod_revision !== 0 ||
  request.max_mod_revision !== 0 ||
  request.min_create_revision !== 0 ||
  request.max_create_revision !== 0;

const filterOf =
  (request: Request) =>
  ({ createRevision, modRevision }: KeyValue): boolean => {
    const [created, modified] = [toEtcd(createRevision), toEtcd(modRevision)];
    const { max_create_revision: createdMax, max_mod_revision: modifiedMax } = request;
    return (
      created >= request.min_create_revision &&
      modified >= request.min_mod_revision &&
      (createdMax === 0 || created <= createdMax) &&
      (modifiedMax === 0 || modified <= modifiedMax)
    );
  };

/** Items that are equal in the target stay in the order of their keys. */
function sorted({ sort_order, sort_target }: Request, items: readonly KeyValue[]) {
  const isDescending = sort_order === "DESCEND";
  if (sort_target === "KEY" || sort_target === UNRECOGNIZED) {
    return isDescending ? items.toReversed() : items;
  }
  const order = ORDERS[sort_target];
  return items.toSorted((one, other) => (isDescending ? order(other, one) : order(one, other)));
}

type Order = (one: KeyValue, other: KeyValue) => number;
const ORDERS: Readonly<Record<"VERSION" | "CREATE" | "MOD" | "VALUE", Order>> = {
  VERSION: (one, other) => one.version - other.version,
  CREATE: (one, other) => one.createRevision - other.createRevision,
  MOD: (one, other) => one.modRevision - other.modRevision,
  VALUE: (one, other) => compareBytes(bytesOfValue(one.value), bytesOfValue(other.value)),
};
