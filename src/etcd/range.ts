/** Implements the filtering, sorting and limits of etcd's range requests. */

import { compareBytes } from "../base/bytes";
import { UNRECOGNIZED } from "../grpc/schema";
import type { KeyValue } from "../model/types";
import { etcdError } from "./errors";
import { toEtcdKeyValue, toEtcdRevision, valueToBytes } from "./mapping";
import type { Draft, Message } from "./protocol/messages";

type Request = Message<"RangeRequest">;

/** Options for reading from the store. A request that filters or sorts reads the whole range. */
export interface RangeReadOptions {
  /** The maximum number of items to read. */
  readonly limit: number;
  readonly keysOnly: boolean;
}

/** Throws etcd's error for an empty key or an invalid sort option. */
export function assertRange({ key, sort_order, sort_target }: Request): void {
  if (key.length === 0) throw etcdError("emptyKey");
  if (sort_order === UNRECOGNIZED || sort_target === UNRECOGNIZED) throw etcdError("invalidSort");
}

export function rangeReadOptions(request: Request): RangeReadOptions {
  const { count_only, keys_only, limit, sort_order, sort_target } = request;
  const isInOrder = sort_target === "KEY" && sort_order !== "DESCEND";
  const isPlain = isInOrder && !hasFilters(request);
  const readLimit = isPlain && limit > 0 ? limit : Number.POSITIVE_INFINITY;
  return { limit: count_only ? 0 : readLimit, keysOnly: keys_only && sort_target !== "VALUE" };
}

/** Filters, sorts and limits the items that were read. `count` is the total in the range. */
export function toRangeResponse(
  request: Request,
  { count, items }: { readonly count: number; readonly items: readonly KeyValue[] },
): Draft<"RangeResponse"> {
  const { count_only, keys_only, limit } = request;
  if (count_only) return { count };
  const isTruncated = items.length < count;
  const matching = sortItems(
    request,
    hasFilters(request) ? items.filter(revisionFilter(request)) : items,
  );
  const kept = limit > 0 ? matching.slice(0, limit) : matching;
  const kvs = kept.map(toEtcdKeyValue);
  return {
    kvs: keys_only ? kvs.map((kv) => ({ ...kv, value: undefined })) : kvs,
    count,
    more: isTruncated || kept.length < matching.length,
  };
}

const hasFilters = (request: Request): boolean =>
  request.min_mod_revision !== 0 ||
  request.max_mod_revision !== 0 ||
  request.min_create_revision !== 0 ||
  request.max_create_revision !== 0;

const revisionFilter =
  (request: Request) =>
  ({ createRevision, modRevision }: KeyValue): boolean => {
    const [created, modified] = [toEtcdRevision(createRevision), toEtcdRevision(modRevision)];
    const { max_create_revision: createdMax, max_mod_revision: modifiedMax } = request;
    return (
      created >= request.min_create_revision &&
      modified >= request.min_mod_revision &&
      (createdMax === 0 || created <= createdMax) &&
      (modifiedMax === 0 || modified <= modifiedMax)
    );
  };

/** The sort is stable, so equal items stay in key order. */
function sortItems({ sort_order, sort_target }: Request, items: readonly KeyValue[]) {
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
  VALUE: (one, other) => compareBytes(valueToBytes(one.value), valueToBytes(other.value)),
};
