/** A watch that starts with the current keys, so that a consumer can maintain a local copy. */

import type { PageOptions } from "../arguments/options";
import type { Calls } from "../calls/calls";
import { pause } from "../http/runtime";
import { isClientError } from "../model/errors";
import { REFUSED_RETRY_MS, REOPEN_MS_MAX } from "../model/limits";
import type { KeyValue, WatchedChange } from "../model/responses";
import type { WatchedRevision } from "../model/results";
import { isTransient } from "../streams/event-stream";
import { readPage } from "./pages";
import { parseWatchTargets, type WatchOptions, watch } from "./watch";

/**
 * Yields all current keys, then each change. If changes were compacted, as after a long pause or a
 * restore, it reloads the keys and emits the differences. Throws the errors of `watch`, except that
 * it never throws `compacted` and throws `wrong_cluster` only at the start. With `retriesRefusals`,
 * it throws no `ClientError` once it has started, even if the account loses access.
 */
export async function* watchState(
  calls: Calls,
  options: WatchOptions,
  { retriesRefusals = false } = {},
): AsyncGenerator<WatchedRevision, void, undefined> {
  const { onLost = () => {}, signal } = options;
  const known = new KnownKeys();
  const { cluster } = calls;
  for (let hasStarted = false; !signal?.aborted; ) {
    let clusterId = cluster.id;
    try {
      const { items, revision } = await readState(calls, options);
      // The pages may come from two clusters.
      if (cluster.isReplaced(clusterId)) continue;
      clusterId = cluster.id;
      const events = known.compare(items, revision, clusterId);
      if (!hasStarted || events.length > 0) yield { revision, events };
      hasStarted = true;
      for await (const update of watch(calls, { ...options, from: revision + 1 }, clusterId)) {
        known.record(update.events);
        yield update;
      }
    } catch (error) {
      if (signal?.aborted) return;
      const isCompacted = isClientError(error, "compacted");
      if (!isClientError(error)) throw error;
      // A restored cluster can reject a revision of the old one with any code.
      const isRecoverable = hasStarted && (isTransient(error) || cluster.isReplaced(clusterId));
      const isRefusal = !isCompacted && !isRecoverable;
      if (isRefusal && !(hasStarted && retriesRefusals)) throw error;
      onLost(error.message);
      const delayMs = isRefusal ? REFUSED_RETRY_MS : calls.runtime.random() * REOPEN_MS_MAX;
      await pause(calls.runtime, delayMs, signal);
    }
  }
}

/** Reads all watched keys at one revision. */
async function readState(
  calls: Calls,
  options: WatchOptions,
): Promise<{ readonly items: readonly KeyValue[]; readonly revision: number }> {
  const { signal, timeoutMs } = options;
  const { keys, prefixes } = parseWatchTargets(options);
  const items = new Map<string, KeyValue>();
  let revision: number | undefined;
  const read = async (pageOptions: PageOptions) => {
    // Revision 0 (an empty store) cannot be requested. The watch delivers any later changes.
    if (revision === 0) return { items: [], next_cursor: null };
    const page = await readPage(calls, { ...pageOptions, revision, signal, timeoutMs });
    revision ??= page.revision;
    return page;
  };
  // A key sorts first among all keys that have it as a prefix.
  for (const key of keys) {
    const [first] = (await read({ prefix: key, limit: 1 })).items;
    if (first?.key === key && !first.key_encoding) items.set(keyId(first), first as KeyValue);
  }
  for (const all of prefixes) {
    let cursor: string | null | undefined;
    while (cursor !== null) {
      const page = await read({ prefix: all, cursor });
      for (const item of page.items) items.set(keyId(item), item as KeyValue);
      cursor = page.next_cursor;
    }
  }
  return { items: [...items.values()], revision: revision ?? 0 };
}

type KnownKey = Pick<KeyValue, "key" | "key_encoding" | "mod_revision">;

/** Includes the encoding, because a base64-encoded binary key can equal a text key. */
const keyId = ({ key, key_encoding }: Pick<KnownKey, "key" | "key_encoding">): string =>
  `${key_encoding ?? ""}:${key}`;

/** The keys emitted so far, without their values. */
class KnownKeys {
  private readonly all = new Map<string, KnownKey>();
  private clusterId: string | null = null;

  record(changes: readonly WatchedChange[]): void {
    for (const change of changes) {
      const { key, key_encoding, mod_revision } = change;
      const known = { key, mod_revision, ...(key_encoding && { key_encoding }) };
      if (change.type === "delete") this.all.delete(keyId(change));
      else this.all.set(keyId(change), known);
    }
  }

  /** Returns the differences between the emitted keys and `items`, the full state at `revision`. */
  compare(
    items: readonly KeyValue[],
    revision: number,
    clusterId: string | null,
  ): readonly WatchedChange[] {
    // In another cluster, an equal revision does not prove an equal value.
    const isSameCluster = this.clusterId === null || this.clusterId === clusterId;
    this.clusterId = clusterId;
    const gone = new Map(this.all);
    const changes: WatchedChange[] = [];
    for (const item of items) {
      const before = gone.get(keyId(item));
      gone.delete(keyId(item));
      const isUnchanged = isSameCluster && before?.mod_revision === item.mod_revision;
      if (!isUnchanged) changes.push({ type: "set", ...item });
    }
    for (const known of gone.values()) {
      changes.push({ type: "delete", ...known, mod_revision: revision });
    }
    this.record(changes);
    return changes;
  }
}
