/** How large keys and values may be. Every function's **errors**: `RequestError`. */

import { invalidRequest, refused } from "../model/errors";
import { KEY_BYTES_MAX, VALUE_BYTES_MAX } from "../model/limits";
import { valueBytes } from "../model/txn-summary";
import type { Value } from "../model/types";

export function assertKeySize(bytes: number): void {
  if (bytes === 0) throw invalidRequest("the key is empty; a key has at least one byte");
  if (bytes > KEY_BYTES_MAX) {
    throw invalidRequest(`the key has ${bytes} bytes; at most ${KEY_BYTES_MAX} are taken`);
  }
}

/** Of what keys may begin with, which may be empty. */
export function assertPrefixSize(bytes: number): void {
  if (bytes <= KEY_BYTES_MAX) return;
  throw invalidRequest(`the prefix has ${bytes} bytes; a key has at most ${KEY_BYTES_MAX}`);
}

export function assertValueSize(value: Value, limit = VALUE_BYTES_MAX): void {
  assertValueBytes(valueBytes(value), limit);
}

export function assertValueBytes(actual: number, limit = VALUE_BYTES_MAX): void {
  if (actual <= limit) return;
  const detail = `the value has ${actual} bytes; at most ${limit} are taken`;
  throw refused("too_large", detail, { actual, limit });
}
