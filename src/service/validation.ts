/** Checks requests against the limits of the API. Throws `invalid_request` or `too_large`. */
import { utf8Length } from "../base/bytes";
import { invalidRequest } from "../model/errors";
import { keyOfText } from "../model/key";
import {
  IDEMPOTENCY_KEY_BYTES_MAX,
  KEY_BYTES_MAX,
  LEASE_TTL_MS_MAX,
  LIST_ITEMS_MAX,
  WATCH_SPANS_MAX,
} from "../model/limits";
import type { ServiceRequest } from "../model/service-request";
import { singleWriteOf } from "../model/single-key";
import type { KeySpan, Txn } from "../model/txn";
import type { Key } from "../model/types";
import { assertKeySize, assertPrefixSize, assertValueSize } from "./sizes";
import { assertTxn } from "./txn";

export function validate(request: ServiceRequest, valueBytesMax?: number): void {
  if ("command" in request) assertIdempotencyKey(request.command.idempotencyKey);
  switch (request.kind) {
    case "txn":
      assertWrite(request.command, valueBytesMax);
      break;
    case "history":
      assertKeySize(request.key.length);
      break;
    case "watch":
      assertWatchable(request.spans);
      break;
    case "grant":
      if (request.command.ttlMs >= 0 && request.command.ttlMs <= LEASE_TTL_MS_MAX) break;
      throw invalidRequest(`a lease lasts at most ${LEASE_TTL_MS_MAX / 1000} s`);
    case "leases":
      if (request.limit >= 1 && request.limit <= LIST_ITEMS_MAX) break;
      throw invalidRequest(`a page has 1 to ${LIST_ITEMS_MAX} leases`);
    case "lock":
    case "proclaim":
      assertLockName(request.name);
      assertValueSize(request.value);
      if (request.kind === "lock") assertIdempotencyKey(request.idempotencyKey);
      break;
    case "unlock":
    case "lockQueue":
    case "observe":
      assertLockName(request.name);
      break;
    default:
  }
}

/** The condition of a single key may expand to more operations than a transaction allows. */
function assertWrite(txn: Txn, valueBytesMax?: number): void {
  const write = singleWriteOf(txn);
  if (write === null) assertTxn(txn, valueBytesMax);
  else assertKeySize(write.key.length);
  if (write?.op === "put" && write.value !== null) assertValueSize(write.value, valueBytesMax);
}

function assertWatchable(spans: readonly KeySpan[]): void {
  if (spans.length === 0 || spans.length > WATCH_SPANS_MAX) {
    throw invalidRequest(`a watch is of 1 to ${WATCH_SPANS_MAX} keys and prefixes`);
  }
  for (const { end, key } of spans) {
    if (end === null) assertKeySize(key.length);
    else assertPrefixSize(key.length);
  }
}

/** A lock's keys append a slash and a lease ID in hex to its name. */
const LOCK_NAME_BYTES_MAX = KEY_BYTES_MAX - 15;

function assertLockName({ length }: Key): void {
  if (length > 0 && length <= LOCK_NAME_BYTES_MAX) return;
  throw invalidRequest(`the name has ${length} bytes; it has 1 to ${LOCK_NAME_BYTES_MAX}`);
}

/** Printable ASCII, which an HTTP header carries unchanged. */
export const IDEMPOTENCY_KEY_PATTERN = `^[\\x20-\\x7e]{1,${IDEMPOTENCY_KEY_BYTES_MAX}}$`;
const idempotencyKeyForm = new RegExp(IDEMPOTENCY_KEY_PATTERN);

function assertIdempotencyKey(key: string | null): void {
  if (key === null || idempotencyKeyForm.test(key)) return;
  throw invalidRequest(
    `Idempotency-Key must have 1 to ${IDEMPOTENCY_KEY_BYTES_MAX} printable ASCII characters`,
  );
}

/** Encodes a key as UTF-8. Checks the size first, because encoding megabytes blocks the node. */
export function keyFromText(text: string): Key {
  assertKeySize(utf8Length(text));
  return keyOfText(text);
}

/** Like `keyFromText`, but a prefix may be empty. */
export function prefixFromText(text: string): Key {
  assertPrefixSize(utf8Length(text));
  return keyOfText(text);
}
