/** Watches keys, and goes on at another node when a stream breaks: behind what was told last. */

import type { WatchedRevision } from "./answers";
import type { Calls } from "./calls";
import { type EventStream, type HearOptions, hearOn } from "./event-stream";
import { fault, readingFrom, refused } from "./faults";
import { WATCH_SPANS_MAX } from "./limits";
import type { WatchedChange } from "./responses";
import { isWatchEvent, isWatchProgress } from "./responses";
import { type StandardSchema, validatedItem } from "./schema";
import { decodedItem } from "./values";

/** What to watch: at least one key or prefix, up to 128. */
export interface WatchOptions extends HearOptions {
  readonly key?: string | readonly string[] | undefined;
  /** All keys that begin so; an empty one is for every key. */
  readonly prefix?: string | readonly string[] | undefined;
  /**
   * First tells all keys as they are, at one revision, then what follows. Where that is no longer
   * kept, as after a long pause, the watch does not end: it tells what the changes have come to.
   * These two have no `previous`, and `from` does not matter.
   */
  readonly initial?: boolean | undefined;
  /** The first revision wanted; what comes after the beginning of the watch where absent. */
  readonly from?: number | undefined;
  /** With what each key was just before. */
  readonly previous?: boolean | undefined;
  /** Also tells, at the beginning and every 5 s, up to where nothing is missing. */
  readonly progress?: boolean | undefined;
}

/**
 * Tells until the signal is aborted. **Errors**: `ClientError`: `compacted` where changes that come
 * next are not kept, `wrong_cluster` after a restore, and what keeps the watch from beginning.
 * `clusterId` is the cluster whose revision `from` is, if that is known.
 */
export async function* watch(
  calls: Calls,
  options: WatchOptions,
  clusterId: string | null = null,
): AsyncGenerator<WatchedRevision, void, undefined> {
  const place: Place = { clusterId, next: options.from ?? null };
  yield* hearOn(calls, options, {
    isBoundToCluster: true,
    hear: (stream) => hear(calls, stream, place, options.progress === true),
    requestOf: ({ timeout }) => ({ path: pathOf(options, { from: place.next, timeout }) }),
  });
}

interface Place {
  /** The cluster that `next` is a revision of. */
  clusterId: string | null;
  /** The first revision that was not told; null before anything was. */
  next: number | null;
}

async function* hear(
  calls: Calls,
  stream: EventStream,
  place: Place,
  tellsProgress: boolean,
): AsyncGenerator<WatchedRevision, string, undefined> {
  /** Parts of a revision that is not whole yet: another node would tell it from its beginning. */
  const parts: WatchedChange[] = [];
  try {
    // Another call of this client may have moved on to a restored cluster in the meantime.
    if (calls.cluster.isReplaced(place.clusterId)) {
      const detail = `cluster ${calls.cluster.id} has replaced cluster ${place.clusterId}`;
      const facts = { detail, outcome: null, retryable: false };
      throw fault("wrong_cluster", readingFrom(stream.endpoint), facts);
    }
    place.clusterId = calls.cluster.id;
    for await (const { data, event } of stream.events()) {
      const told = calls.readJson(data);
      if (event === "end") {
        const { code, compacted_revision: compactedRevision, says: detail } = told as End;
        if (code !== "compacted") return detail;
        const facts = { detail, outcome: null, retryable: false, compactedRevision };
        throw fault(code, readingFrom(stream.endpoint), facts);
      }
      const isProgress = event !== "change" && isWatchProgress(told);
      const message = isProgress ? { events: [], ...told } : told;
      if (!isWatchEvent(message)) return "it says what no node says";
      const { events, more, revision } = message;
      parts.push(...events.map(decoded));
      if (more) continue;
      place.next = revision + 1;
      const whole = parts.splice(0);
      if (whole.length > 0 || tellsProgress) yield { revision, events: whole };
    }
    return stream.reason;
  } finally {
    stream.close();
  }
}

interface End {
  readonly code: string;
  readonly says: string;
  readonly compacted_revision: number;
}

const decoded = ({ previous, ...change }: WatchedChange): WatchedChange => ({
  ...decodedItem(change),
  ...(previous !== undefined && { previous: previous && decodedItem(previous) }),
});

/** Validates the values of a revision, also the previous ones. **Errors**: `invalid_value`. */
export async function validatedRevision<Value>(
  { events, revision }: WatchedRevision,
  schema: StandardSchema<Value> | undefined,
): Promise<WatchedRevision<Value>> {
  const checked: unknown[] = [];
  for (const { previous, ...change } of events) {
    checked.push({
      ...(await validatedItem(change, schema)),
      ...(previous !== undefined && {
        previous: previous && (await validatedItem(previous, schema)),
      }),
    });
  }
  return { revision, events: checked as WatchedChange<Value>[] };
}

/** What is watched. **Errors**: `invalid_request` for what no node takes. */
export function spansOf({ key = [], prefix = [] }: WatchOptions): {
  readonly keys: readonly string[];
  readonly prefixes: readonly string[];
} {
  const [keys, prefixes] = [[key].flat(), [prefix].flat()];
  const count = keys.length + prefixes.length;
  if (count === 0 || count > WATCH_SPANS_MAX) {
    throw refused(`a watch is of 1 to ${WATCH_SPANS_MAX} keys and prefixes`);
  }
  if (keys.includes("")) throw refused("a key is empty; a key has at least one byte");
  if (!keys.concat(prefixes).every((text) => text.isWellFormed())) {
    throw refused("a key or a prefix has half a surrogate pair");
  }
  return { keys, prefixes };
}

function pathOf(
  options: WatchOptions,
  { from, timeout }: { readonly from: number | null; readonly timeout: string },
): string {
  const { keys, prefixes } = spansOf(options);
  const query = new URLSearchParams();
  for (const key of keys) query.append("key", key);
  for (const prefix of prefixes) query.append("prefix", prefix);
  if (options.previous) query.set("previous", "true");
  if (from !== null) query.set("from", `${from}`);
  query.set("timeout", timeout);
  return `/v1/watch?${query}`;
}
