/** Reads pages of keys from a projection, as `GET /v1/kv` does. */

import { endOfPrefix } from "../../../src/model/key";
import type { Key, KeyValue, Revision } from "../../../src/model/types";
import type { KvProjection } from "../../../src/store/kv/kv-projection";
import { readRange } from "../../support/projection-reads";

export interface KeyRange {
  readonly prefix: Key;
  readonly after: Key | null;
  readonly limit: number;
  readonly bytesMax: number;
  readonly revision?: Revision | null;
}

export interface KeyPage {
  readonly items: readonly KeyValue[];
  readonly more: boolean;
}

export function pageOf(kv: KvProjection, { after, prefix, ...options }: KeyRange): KeyPage {
  const range = readRange(kv, { ...spanAfter(prefix, after), ...options });
  return { items: range.items(), more: range.more };
}

/** The keys that begin with `prefix` and follow `after`. */
export const spanAfter = (prefix: Key, after: Key | null) => ({
  key: after !== null && after >= prefix ? (`${after}\0` as Key) : prefix,
  end: endOfPrefix(prefix),
});
