/** Compares the keys of a prefix at two revisions, to find the writes that undo the difference. */
import type { Client, KeyValue } from "../../../client/index";
import { toJson } from "../values";

/** A key that differs between the two revisions. At least one of the versions exists. */
export interface Difference {
  readonly key: string;
  readonly key_encoding?: "base64";
  /** The version to return to, or null if the key did not exist. */
  readonly wanted: KeyValue | null;
  /** The revision of the version to replace, or 0 if the key does not exist. */
  readonly modRevision: number;
  /**
   * A leased key belongs to a running program, such as the holder of a lock, so a rollback neither
   * writes nor deletes it. An expired key would not exist now even without the undone writes.
   */
  readonly skipped: "leased" | "expired" | null;
  /** The wall time at which the wanted version expires, if it has a TTL. */
  readonly expiresAtMs: number | null;
}

export interface PlanOptions {
  readonly client: Client;
  readonly prefix: string;
  readonly toRevision: number;
  readonly fromRevision: number;
  readonly signal: AbortSignal;
  readonly wallMs: () => number;
  /** Called with the number of keys that were compared so far. */
  readonly onProgress: (keys: number) => void;
}

/**
 * Returns the differences in key order. They hold the old values, so that the rollback can finish
 * even if its own writes cause that history to be compacted.
 */
export async function findDifferences(options: PlanOptions): Promise<readonly Difference[]> {
  const olds = listAt(options, options.toRevision);
  const news = listAt(options, options.fromRevision);
  const differences: Difference[] = [];
  let old = (await olds.next()).value;
  let now = (await news.next()).value;
  for (let compared = 1; old || now; compared++) {
    const order = old && now ? Buffer.compare(old.keyBytes, now.keyBytes) : old ? -1 : 1;
    const difference = compare(order <= 0 ? old : undefined, order >= 0 ? now : undefined);
    if (difference !== null) differences.push(difference);
    if (order <= 0) old = (await olds.next()).value;
    if (order >= 0) now = (await news.next()).value;
    options.onProgress(compared);
  }
  return differences;
}

interface Listed {
  readonly item: KeyValue;
  readonly keyBytes: Uint8Array;
  readonly expiresAtMs: number | null;
}

async function* listAt(
  { client, prefix, signal, wallMs }: PlanOptions,
  revision: number,
): AsyncGenerator<Listed, undefined> {
  for await (const item of client.list({ prefix, revision, signal })) {
    const { expires_in_ms: ttlMs, key, key_encoding: encoding = "utf8" } = item;
    const expiresAtMs = ttlMs === undefined ? null : wallMs() + ttlMs;
    yield { item, keyBytes: Buffer.from(key, encoding), expiresAtMs };
  }
}

function compare(old: Listed | undefined, now: Listed | undefined): Difference | null {
  const named = (old ?? now)?.item;
  if (named === undefined || (old && now && isEquivalent(old, now))) return null;
  const isLeased = old?.item.lease !== undefined || now?.item.lease !== undefined;
  return {
    key: named.key,
    ...(named.key_encoding && { key_encoding: named.key_encoding }),
    wanted: old?.item ?? null,
    modRevision: now?.item.mod_revision ?? 0,
    skipped: isLeased ? "leased" : old?.item.expires_in_ms === 0 ? "expired" : null,
    expiresAtMs: old?.expiresAtMs ?? null,
  };
}

/** A key that differs only in its expiry time is left alone, so a repetition writes nothing. */
const isEquivalent = (old: Listed, now: Listed): boolean =>
  old.item.mod_revision === now.item.mod_revision ||
  (old.item.lease === now.item.lease &&
    (old.expiresAtMs === null) === (now.expiresAtMs === null) &&
    toJson({ value: old.item.value }) === toJson({ value: now.item.value }));
