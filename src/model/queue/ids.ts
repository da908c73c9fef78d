/** The IDs that a node derives from an idempotency key, so that a retry gets the same ones. */
import { utf8Bytes } from "../../base/bytes";
import { createSha256 } from "../../base/sha256";
import type { AccountId, Key, Value } from "../types";
import { workerIdOf } from "./keys";

/**
 * Returns the ID of a job that has none. It covers the value, because two producers may choose the
 * same idempotency key. Programs give IDs to their users, so one must reveal no other.
 */
export function deriveJobId(idempotencyKey: string, index: number, value: Value): Key {
  const head = `${idempotencyKey}\n${index}\n${value.kind}\n`;
  if (value.kind === "bytes") return hashToHex(utf8Bytes(head), value.bytes);
  return hashToHex(utf8Bytes(head + (value.kind === "text" ? value.text : value.json)));
}

/** Returns the worker of one HTTP claim. Two accounts never share one. */
export const deriveWorkerId = (account: AccountId, idempotencyKey: string): Key =>
  workerIdOf(hashToHex(utf8Bytes(`${account}\n${idempotencyKey}`))) as Key;

function hashToHex(...parts: readonly Uint8Array[]): Key {
  const hash = createSha256();
  for (const part of parts) hash.update(part);
  return hash.digest().subarray(0, 16).toHex() as Key;
}
