/** Decides what a rollback does with one key. */
import type { StoredValue } from "../../../client/index";
import { rawValue, toJson } from "../values";
import type { Version, Versions } from "./versions";

/** Expiry times are derived from the TTLs in separate responses, so they are not exact. */
const EXPIRY_TOLERANCE_MS = 2_000;

/**
 * Why a key is listed, but not written:
 *
 *     leased     it belongs to a running program, such as the holder of a lock
 *     expired    it would not exist now even without the undone writes
 *     extended   only its TTL was renewed, and undoing that would end a session that is in use
 *     conflict   it was written or deleted after the undone writes
 */
export type SkipReason = "leased" | "expired" | "extended" | "conflict";

/** Stands for a value that the key still has. It is read again when the key is written. */
export class KeptValue {
  constructor(readonly bytes: number) {}
}

export const valueBytes = (value: StoredValue | KeptValue): number =>
  value instanceof KeptValue ? value.bytes : Buffer.byteLength(rawValue(value));

export interface Wanted {
  readonly value: StoredValue | KeptValue;
  /** The wall time at which it expires, if it has a TTL. */
  readonly expiresAtMs: number | null;
}

/** A key that the undone writes have changed. */
export interface Difference {
  readonly key: string;
  readonly key_encoding?: "base64";
  /** What to write, or null to delete the key. */
  readonly wanted: Wanted | null;
  /** The revision of the version to replace, or 0 if the key does not exist. */
  readonly modRevision: number;
  readonly skipped: SkipReason | null;
}

/** Returns null if there is nothing to undo, or if an earlier rollback has undone it. */
export function compareVersions(versions: Versions): Difference | null {
  const { current, from, isWrittenSince, to } = versions;
  if (isEquivalent(to, from)) return null;
  const restored = isExpired(to) ? undefined : to;
  if (isWrittenSince && isEquivalent(restored, current)) return null;
  const skip = (reason: SkipReason) => toDifference(versions, wantedOf(to), reason);
  if (isLeased(to) || isLeased(from)) return skip("leased");
  if (isExpired(to) && (from === undefined || isExpired(from))) return skip("expired");
  if (to && from && isRenewal(to, from)) return skip("extended");
  if (isWrittenSince) return skip("conflict");
  return toDifference(versions, wantedOf(restored), null);
}

const toDifference = (
  { current, key, key_encoding }: Versions,
  wanted: Wanted | null,
  skipped: SkipReason | null,
): Difference => ({
  key,
  ...(key_encoding && { key_encoding }),
  wanted,
  modRevision: current?.item.mod_revision ?? 0,
  skipped,
});

export const wantedOf = (version: Version | undefined): Wanted | null =>
  version ? { value: version.item.value, expiresAtMs: version.expiresAtMs } : null;

export const isLeased = (version: Version | undefined): boolean =>
  version?.item.lease !== undefined;

const isExpired = (version: Version | undefined): boolean => version?.item.expires_in_ms === 0;

export function isEquivalent(one: Version | undefined, other: Version | undefined): boolean {
  if (one === undefined || other === undefined) return one === other;
  if (one.item.mod_revision === other.item.mod_revision) return true;
  const hasSameExpiry =
    one.expiresAtMs === null || other.expiresAtMs === null
      ? one.expiresAtMs === other.expiresAtMs
      : Math.abs(one.expiresAtMs - other.expiresAtMs) <= EXPIRY_TOLERANCE_MS;
  return hasSameExpiry && one.item.lease === other.item.lease && hasSameValue(one, other);
}

const isRenewal = (earlier: Version, later: Version): boolean =>
  earlier.expiresAtMs !== null &&
  later.expiresAtMs !== null &&
  earlier.expiresAtMs < later.expiresAtMs &&
  hasSameValue(earlier, later);

const hasSameValue = (one: Version, other: Version): boolean =>
  toJson({ value: one.item.value }) === toJson({ value: other.item.value });
