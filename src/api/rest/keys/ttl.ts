/** The `ttl` and `keep_ttl` fields, which every way to set a key accepts. */
import { Type } from "@sinclair/typebox";
import { DURATION_PATTERN, parseDurationMs } from "../../../base/durations";
import { invalidRequest } from "../../../model/errors";
import { KEY_TTL_MS_MAX, KEY_TTL_MS_MIN } from "../../../model/limits";
import { KEEP_TTL, type PutTtl } from "../../../model/txn";

const ruleFor = (field: string): string =>
  `${field} must be a duration from 1ms to 285 years, such as 500ms, 30m or 90d`;

export const ttlSchema = (description: string, field = "ttl") =>
  Type.String({ pattern: DURATION_PATTERN, error: ruleFor(field), description, examples: ["30m"] });

export const KEEP_TTL_DESCRIPTION =
  "Keeps the key's expiry time or lease. An absent key gets `ttl`, or else `key_not_found`.";

export const ttlFields = {
  ttl: Type.Optional(
    ttlSchema("Deletes the key after this time. Without it, the key loses its TTL."),
  ),
  keep_ttl: Type.Optional(Type.Boolean({ description: KEEP_TTL_DESCRIPTION })),
};

/** Throws `invalid_request`. */
export function readTtlMs(ttl: string, field = "ttl"): number {
  const ttlMs = parseDurationMs(ttl);
  if (ttlMs !== null && ttlMs >= KEY_TTL_MS_MIN && ttlMs <= KEY_TTL_MS_MAX) return ttlMs;
  throw invalidRequest(ruleFor(field));
}

/** Reads `ttlFields`. Throws `invalid_request`. */
export function readPutTtl(fields: {
  readonly ttl?: string | undefined;
  readonly keep_ttl?: boolean | undefined;
}): PutTtl | undefined {
  const { keep_ttl: keepsTtl, ttl } = fields;
  if (ttl === undefined) return keepsTtl ? KEEP_TTL : undefined;
  return keepsTtl ? { newKeyMs: readTtlMs(ttl) } : readTtlMs(ttl);
}
