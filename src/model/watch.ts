/** Watches: the changes of some keys, from a revision on, as they come about. */
import { type KeySpan, spanOfPrefix } from "./txn";
import type { Key, KeyValue, Revision } from "./types";

export interface WatchRequest {
  /** A change is told once, in however many of them its key lies. */
  readonly spans: readonly KeySpan[];
  /** Changes of this revision and later ones; null for all behind what was acknowledged before. */
  readonly from: Revision | null;
  readonly wantsPrevious: boolean;
}

/** What became of a key. */
export interface WatchedChange {
  readonly key: Key;
  /** null where it was deleted. */
  readonly item: KeyValue | null;
  /** The key just before; null if it was absent, or if the request does not want it. */
  readonly previous: KeyValue | null;
}

/**
 * Messages and changes are the same objects for all watches that are told the same, so that an
 * encoding can be kept beside them.
 */
export type WatchMessage =
  /**
   * What a revision changed of the keys. `more`: the rest of it follows, in messages of the same
   * revision, the last of which may have no changes.
   */
  | {
      readonly kind: "changes";
      readonly revision: Revision;
      readonly changes: readonly WatchedChange[];
      readonly more: boolean;
    }
  /** Everything up to `revision` was told. */
  | { readonly kind: "progress"; readonly revision: Revision }
  /** The last message. `compactedRevision`: the oldest from which a watch can begin. */
  | {
      readonly kind: "end";
      readonly reason: "compacted";
      readonly compactedRevision: Revision;
    }
  | {
      readonly kind: "end";
      readonly reason: "too_slow" | "lagging" | "shutting_down" | "forbidden";
    };

/** Takes a message; false where it has no room for another one until `resume` is called. */
export type WatchSink = (message: WatchMessage) => boolean;

export interface Watch {
  /** The sink has room again. */
  resume(): void;
  /** Has the watch tell how far it is as soon as it has caught up. */
  tellProgress(): void;
  /** Nothing more is told. */
  cancel(): void;
}

/** Whether a span is all keys that begin with its first one. */
export const isPrefix = ({ end, key }: KeySpan): boolean =>
  end !== null && end === spanOfPrefix(key).end;
