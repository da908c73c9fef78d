/**
 * `balsa set` without `--as`. `get` prints text, JSON and bytes alike, so a new value takes the
 * type of the one that it replaces. The write is a compare-and-swap on the revision it has read.
 *
 * A retry with `--idempotency-key` must send the same request, although the first attempt may have
 * changed that revision. So the key that this module draws ends with the revision, and a write with
 * a key of the user's own has only the user's condition.
 */
import {
  BalsaError,
  type Client,
  isClientError,
  type KeyValue,
  type NewValue,
  type SetOptions,
} from "../../client/index";
import { UsageError } from "./exit-codes";
import { readJson, readValue } from "./values";

export const SET_ATTEMPTS_MAX = 100;

const REVISION_MARK = "-if-revision-";
const DRAWN_KEY = new RegExp(`${REVISION_MARK}(\\d+)$`);

/** Throws a `UsageError` if `bytes` are no value of the key's type. */
export async function setKeepingType(
  client: Client,
  key: string,
  bytes: Uint8Array<ArrayBuffer>,
  options: SetOptions,
): ReturnType<Client["set"]> {
  const { idempotencyKey, signal } = options;
  const [, drawnFor] = DRAWN_KEY.exec(idempotencyKey ?? "") ?? [];
  const ifRevision = options.ifRevision ?? (drawnFor === undefined ? undefined : Number(drawnFor));
  for (let attempt = 0; attempt < SET_ATTEMPTS_MAX; attempt++) {
    const item = ifRevision === 0 ? null : await readIfAllowed(client, key, signal);
    const value = inTypeOf(item, bytes);
    if (item === undefined || ifRevision !== undefined || idempotencyKey !== undefined) {
      return client.set(key, value, { ...options, ifRevision });
    }
    const revision = item?.mod_revision ?? 0;
    const drawnKey = `${crypto.randomUUID()}${REVISION_MARK}${revision}`;
    try {
      return await client.set(key, value, {
        ...options,
        idempotencyKey: drawnKey,
        ifRevision: revision,
      });
    } catch (error) {
      if (!isClientError(error, "precondition_failed")) throw error;
    }
  }
  throw new UsageError(`${JSON.stringify(key)} changes too often to keep its type: pass --as`);
}

/** Returns undefined for an account that may only write the key. */
async function readIfAllowed(
  client: Client,
  key: string,
  signal: SetOptions["signal"],
): Promise<KeyValue | null | undefined> {
  try {
    return await client.get(key, { signal });
  } catch (error) {
    if (!isClientError(error)) throw error;
    if (error.code === "forbidden") return undefined;
    throw new BalsaError(error.code, { ...error.facts, outcome: "not_applied" });
  }
}

function inTypeOf(item: KeyValue | null | undefined, bytes: Uint8Array<ArrayBuffer>): NewValue {
  if (!item || typeof item.value === "string") return readValue(bytes, "text");
  if (item.value instanceof Uint8Array) return bytes;
  const name = `${JSON.stringify(item.key)} holds JSON (--as text replaces it), but the value`;
  try {
    return readJson(bytes, name);
  } catch (error) {
    // A null is also the placeholder of a string.
    if (item.value === null) return readValue(bytes, "text");
    throw error;
  }
}
