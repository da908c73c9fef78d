/**
 * Encodes calls as operations of `POST /v1/batch`. An operation must mean exactly what the call
 * means on its own route, because a retry may take either. A call with unusual arguments therefore
 * goes alone, and gets the errors of that route.
 *
 * To batch another call, give its `Call` a `batched` field. To batch another option, add it here.
 */

import type { WriteOptions } from "../arguments/options";
import type { TtlFields } from "../arguments/ttl";
import type { Batched } from "../http/call";
import { BATCHED_LENGTH_MAX } from "../model/limits";
import { encodeBase64, JsonText, type NewValue } from "../model/values";
import type { Txn } from "./txn";

type KeyWriteOptions = Pick<WriteOptions, "ifRevision" | "lease">;

/** Encodes a write's fields, apart from its idempotency key. Returns null if it must go alone. */
export type WriteFields = () => string | null;

export const batchedGet = (
  key: string,
  consistency: "linearizable" | "stale",
  revision: number | undefined,
): Batched => ({
  lane: consistency,
  encode() {
    if (revision !== undefined && !isRevision(revision, 1)) return null;
    const stale = consistency === "stale" ? ',"consistency":"stale"' : "";
    return `"get":${JSON.stringify(key)}${stale}${field("revision", revision)}`;
  },
});

/** Keys with white space go alone, because a header loses the white space around its value. */
const IDEMPOTENCY_KEY = /^[!-~]+$/;

export const batchedWrite = (fields: WriteFields, idempotencyKey: string): Batched => ({
  lane: "write",
  encode() {
    const isPlain = typeof idempotencyKey === "string" && IDEMPOTENCY_KEY.test(idempotencyKey);
    const text = isPlain ? fields() : null;
    return text && text + field("idempotency_key", idempotencyKey);
  },
});

export const setFields =
  (
    key: string,
    value: NewValue,
    { ifRevision, lease }: KeyWriteOptions,
    ttl: TtlFields,
  ): WriteFields =>
  () => {
    if (!isCondition(ifRevision) || (lease !== undefined && typeof lease !== "string")) return null;
    const stored = valueFields(value);
    const options = field("lease", lease) + field("if_revision", ifRevision);
    const expiry = field("ttl", ttl.ttl) + field("keep_ttl", ttl.keep_ttl);
    return stored && `"set":${JSON.stringify(key)},${stored}${options}${expiry}`;
  };

export const deleteFields =
  (key: string, { ifRevision }: KeyWriteOptions): WriteFields =>
  () =>
    isCondition(ifRevision)
      ? `"delete":${JSON.stringify(key)}${field("if_revision", ifRevision)}`
      : null;

/** `body` is the transaction as JSON. `txn` is read at once, because its caller may reuse it. */
export function txnFields(txn: Txn | JsonText, body: string): WriteFields {
  const goesAlone = body.length > BATCHED_LENGTH_MAX || hasJsonText(txn);
  return () => (goesAlone ? null : `"txn":${body}`);
}

/** The text of a `JsonText` is unchecked, so it could end the line or add fields to it. */
const hasJsonText = (part: unknown): boolean =>
  part instanceof JsonText ||
  (typeof part === "object" &&
    part !== null &&
    Object.entries(part).some(([name, member]) =>
      name === "value" ? member instanceof JsonText : hasJsonText(member),
    ));

function valueFields(value: NewValue): string | null {
  if (value instanceof JsonText) return null;
  const isBytes = value instanceof Uint8Array;
  if ((isBytes || typeof value === "string") && value.length > BATCHED_LENGTH_MAX) return null;
  return isBytes
    ? `"value":"${encodeBase64(value)}","encoding":"base64"`
    : `"value":${JSON.stringify(value)}`;
}

const field = (name: string, value: string | number | boolean | undefined): string =>
  value === undefined ? "" : `,"${name}":${JSON.stringify(value)}`;

const isRevision = (revision: number, minimum: number): boolean =>
  Number.isSafeInteger(revision) && revision >= minimum;

const isCondition = (ifRevision: number | undefined): boolean =>
  ifRevision === undefined || isRevision(ifRevision, 0);
