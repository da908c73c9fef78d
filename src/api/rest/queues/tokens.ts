/**
 * The opaque texts that a caller passes back: claims and cursors. Each is a JSON array with a
 * checksum, in base64url. They are no secrets, because a forged one gives no right: the checksum
 * only turns a damaged one into a clear error.
 */
import { type Static, type TSchema, Type } from "@sinclair/typebox";
import { TypeCompiler } from "@sinclair/typebox/compiler";
import { fromAnyBase64, readUtf8, toBase64Url, utf8Bytes } from "../../../base/bytes";
import { crc32 } from "../../../base/crc32";
import { invalidRequest } from "../../../model/errors";
import { DELAY_MS_MAX } from "../../../model/job-operations";
import { QUEUE_NAME_BYTES_MAX } from "../../../model/queue/keys";
import type { Claim, JobCursor, JobPageQuery, RetryPolicy } from "../../../model/queue/requests";
import { type Key, revision } from "../../../model/types";

const CHECKSUM_DIGITS = 8;
const checksumOf = (bytes: Uint8Array): string =>
  crc32(bytes).toString(16).padStart(CHECKSUM_DIGITS, "0");

function tokenCodec<Schema extends TSchema>(schema: Schema, error: string) {
  const check = TypeCompiler.Compile(schema);
  return {
    format(fields: Static<Schema>): string {
      const bytes = utf8Bytes(JSON.stringify(fields));
      return checksumOf(bytes) + toBase64Url(bytes);
    },
    /** Throws `invalid_request`. */
    parse(text: string): Static<Schema> {
      const bytes = fromAnyBase64(text.slice(CHECKSUM_DIGITS));
      const isIntact = bytes !== null && text.startsWith(checksumOf(bytes));
      const fields = isIntact ? parseOrNull(readUtf8(bytes, 0, bytes.length)) : null;
      if (check.Check(fields)) return fields;
      throw invalidRequest(error);
    },
  };
}

function parseOrNull(json: string): unknown {
  try {
    return JSON.parse(json);
  } catch {
    return null;
  }
}

/** A key has one character for each byte. */
const keyText = (options: object = {}) =>
  Type.Unsafe<Key>(Type.String({ pattern: "^[\\x00-\\xff]*$", ...options }));
const wholeNumber = (minimum: number, maximum = Number.MAX_SAFE_INTEGER) =>
  Type.Integer({ minimum, maximum });

/**
 * What an ending needs to know of its claim, so that its operation follows from the request alone.
 */
export interface HeldClaim {
  readonly queue: Key;
  readonly claim: Claim;
  readonly ttlMs: number;
  readonly retry: RetryPolicy;
}

const claims = tokenCodec(
  Type.Tuple([
    keyText({ minLength: 1, maxLength: QUEUE_NAME_BYTES_MAX }),
    keyText({ minLength: 1 }),
    keyText({ pattern: "^[0-9a-f]{32}$" }),
    wholeNumber(1),
    wholeNumber(0),
    wholeNumber(1, DELAY_MS_MAX),
    wholeNumber(1),
    wholeNumber(0, DELAY_MS_MAX),
    wholeNumber(0, DELAY_MS_MAX),
  ]),
  "claim is damaged; pass the `claim` of the job exactly as POST /v1/jobs/claim returned it",
);

export function formatClaim({ claim, queue, retry, ttlMs }: HeldClaim): string {
  const { attempt, id, token, worker } = claim;
  const { backoffMs, maxAttempts, maxBackoffMs } = retry;
  return claims.format([
    queue,
    id,
    worker,
    token,
    attempt,
    ttlMs,
    maxAttempts,
    backoffMs,
    maxBackoffMs,
  ]);
}

export function parseClaim(text: string): HeldClaim {
  const [queue, id, worker, token, attempt, ttlMs, maxAttempts, backoffMs, maxBackoffMs] =
    claims.parse(text);
  return {
    queue,
    claim: { id, worker, token, attempt },
    ttlMs,
    retry: { maxAttempts, backoffMs, maxBackoffMs },
  };
}

const CURSOR_RULE = "cursor must be the next_cursor of the previous page of this listing";
const jobCursors = tokenCodec(Type.Tuple([Type.String(), wholeNumber(0), keyText()]), CURSOR_RULE);
const queueCursors = tokenCodec(Type.Tuple([keyText()]), CURSOR_RULE);

type Listing = Pick<JobPageQuery, "queue" | "state">;
const nameOf = ({ queue, state }: Listing): string => `${queue}/${state}`;

export const formatJobCursor = (listing: Listing, cursor: JobCursor): string =>
  jobCursors.format([nameOf(listing), cursor.revision, cursor.after as Key]);

export function parseJobCursor(listing: Listing, text: string): JobCursor {
  const [name, at, after] = jobCursors.parse(text);
  if (name !== nameOf(listing)) throw invalidRequest(CURSOR_RULE);
  return { revision: revision(at), after };
}

export const formatQueueCursor = (after: Key): string => queueCursors.format([after]);
export const parseQueueCursor = (text: string): Key => queueCursors.parse(text)[0];
