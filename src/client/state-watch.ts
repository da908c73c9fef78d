/** Watches keys from their present state on, so that whoever applies all changes has the state. */

import type { WatchedRevision } from "./answers";
import type { Calls } from "./calls";
import { isClientError } from "./errors";
import { isTransient } from "./event-stream";
import { REOPEN_MS_MAX } from "./limits";
import type { PageOptions } from "./options";
import { readPage } from "./pages";
import type { KeyValue, WatchedChange } from "./responses";
import { pause } from "./surroundings";
import { spansOf, type WatchOptions, watch } from "./watch";

/**
 * First tells all keys as they are, then each change. Where changes are no longer kept, as after a
 * long pause or a restore, it reloads the keys and emits the differences. **Errors**: those of
 * `watch`, but not `compacted`, and `wrong_cluster` only at the start.
 */
export async function* watchState(
  calls: Calls,
  options: WatchOptions,
): AsyncGenerator<WatchedRevision, void, undefined> {
  const { onLost = () => {}, signal } = options;
  const known = new KnownKeys();
  const { cluster } = calls;
  for (let hasBegun = false; !signal?.aborted; ) {
    let clusterId = cluster.id;
    try {
      const { items, revision } = await readState(calls, options);
      // The pages may come from two clusters.
      if (cluster.isReplaced(clusterId)) continue;
      clusterId = cluster.id;
      const events = known.compare(items, revision, clusterId);
      if (!hasBegun || events.length > 0) yield { revision, events };
      hasBegun = true;
      for await (const told of watch(calls, { ...options, from: revision + 1 }, clusterId)) {
        known.note(told.events);
        yield told;
      }
    } catch (error) {
      if (signal?.aborted) return;
      const isCompacted = isClientError(error, "compacted");
      if (!isClientError(error)) throw error;
      // A restored cluster can reject a revision of the old one with any code.
      const mayPass = hasBegun && (isTransient(error) || cluster.isReplaced(clusterId));
      if (!isCompacted && !mayPass) throw error;
      onLost(error.message);
      await pause(calls.surroundings, calls.surroundings.random() * REOPEN_MS_MAX, signal);
    }
  }
}

/** Everything that is watched, as it is at one revision. */
async function readState(
  calls: Calls,
  options: WatchOptions,
): Promise<{ readonly items: readonly KeyValue[]; readonly revision: number }> {
  const { signal, timeoutMs } = options;
  const { keys, prefixes } = spansOf(options);
  const items = new Map<string, KeyValue>();
  let revision: number | undefined;
  const read = async (asked: PageOptions) => {
    // Revision 0, of a store without any change, cannot be asked for: the watch tells what follows.
    if (revision === 0) return { items: [], next_cursor: null };
    const page = await readPage(calls, { ...asked, revision, signal, timeoutMs });
    revision ??= page.revision;
    return page;
  };
  // Of all keys that begin with one, it is the first.
  for (const one of keys) {
    const [first] = (await read({ prefix: one, limit: 1 })).items;
    if (first?.key === one && !first.key_encoding) items.set(idOf(first), first as KeyValue);
  }
  for (const all of prefixes) {
    let cursor: string | null | undefined;
    while (cursor !== null) {
      const page = await read({ prefix: all, cursor });
      for (const item of page.items) items.set(idOf(item), item as KeyValue);
      cursor = page.next_cursor;
    }
  }
  return { items: [...items.values()], revision: revision ?? 0 };
}

type Known = Pick<KeyValue, "key" | "key_encoding" | "mod_revision">;

/** A key of bytes may be spelled like a text. */
const idOf = ({ key, key_encoding }: Pick<Known, "key" | "key_encoding">): string =>
  `${key_encoding ?? ""}:${key}`;

/** The keys that were told, without their values. */
class KnownKeys {
  private readonly all = new Map<string, Known>();
  private clusterId: string | null = null;

  note(changes: readonly WatchedChange[]): void {
    for (const change of changes) {
      const { key, key_encoding, mod_revision } = change;
      const known = { key, mod_revision, ...(key_encoding && { key_encoding }) };
      if (change.type === "delete") this.all.delete(idOf(change));
      else this.all.set(idOf(change), known);
    }
  }

  /** What has changed between the keys that were told and `items`, all there is at `revision`. */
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
      const before = gone.get(idOf(item));
      gone.delete(idOf(item));
      const isUnchanged = isSameCluster && before?.mod_revision === item.mod_revision;
      if (!isUnchanged) changes.push({ type: "set", ...item });
    }
    for (const known of gone.values()) {
      changes.push({ type: "delete", ...known, mod_revision: revision });
    }
    this.note(changes);
    return changes;
  }
}
