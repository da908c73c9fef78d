/** Types for watches, which stream the changes of keys from a given revision on. */
import type { RequestError } from "./errors";
import type { Holder } from "./shares";
import { type KeySpan, spanOfPrefix } from "./txn";
import type { Key, KeyValue, Revision } from "./types";

export interface WatchRequest {
  /** A change is sent once, even if its key is in several spans. */
  readonly spans: readonly KeySpan[];
  /** The first revision to send. null starts after all writes that were already acknowledged. */
  readonly from: Revision | null;
  readonly wantsPrevious: boolean;
  /** Whose share of the budgets the watch uses. The service sets it. */
  readonly holder?: Holder;
  /** Called at the start and then regularly, if the watch is catching up and has sent nothing. */
  readonly onBehind?: (() => void) | undefined;
}

/** A change of one key. */
export interface WatchedChange {
  readonly key: Key;
  /** null if the key was deleted. */
  readonly item: KeyValue | null;
  /** The previous version; null if the key did not exist or `wantsPrevious` is false. */
  readonly previous: KeyValue | null;
}

/** A revision that stays readable in the history, even after a compaction, until its release. */
export interface PinnedRevision {
  /** Returns values of any kind as bytes. Throws `compacted` once the revision is lost. */
  read(position: number): WatchedChange;
  /** A second call does nothing. */
  release(): void;
}

/**
 * Where the changes of a message are in the history. A front end that must send a large revision as
 * a whole keeps this instead of the changes, and reads them again while it sends them.
 */
export interface ChangesSource {
  /** The position of each change, in ascending order. */
  readonly positions: readonly number[];
  /** The size of the keys and values in all changes, and in the largest one. */
  readonly bytes: number;
  readonly changeBytesMax: number;
  /**
   * Must be called within the sink. `onLost` is called if the node drops the revision: either it is
   * compacted and others need its memory, or a snapshot has replaced the state.
   */
  pin(onLost: () => void): PinnedRevision;
}

/**
 * Watches that receive the same events share the message and change objects, so their encodings can
 * be cached.
 */
export type WatchMessage =
  /**
   * The changes of one revision. If `more` is true, further messages with the same revision follow,
   * and the last one may be empty.
   */
  | {
      readonly kind: "changes";
      readonly revision: Revision;
      readonly changes: readonly WatchedChange[];
      readonly more: boolean;
      readonly source: ChangesSource;
    }
  /** All changes up to `revision` have been sent. */
  | { readonly kind: "progress"; readonly revision: Revision }
  /** The final message. `compactedRevision` is the oldest revision at which a watch can start. */
  | {
      readonly kind: "end";
      readonly reason: "compacted";
      readonly compactedRevision: Revision;
    }
  /** Another caller needed its share of a budget, which `error` names. */
  | { readonly kind: "end"; readonly reason: "overloaded"; readonly error: RequestError }
  | {
      readonly kind: "end";
      readonly reason: "too_slow" | "lagging" | "shutting_down" | "forbidden";
    };

/** Receives a message. Returning false pauses the watch until `resume` is called. */
export type WatchSink = (message: WatchMessage) => boolean;

export interface Watch {
  /** Resumes delivery after backpressure. */
  resume(): void;
  /** Requests a progress message, which is sent once the watch has caught up. */
  requestProgress(): void;
  /** Stops the watch. No further messages are sent. */
  cancel(): void;
}

/** Whether a span covers exactly the keys that start with `key`. */
export const isPrefix = ({ end, key }: KeySpan): boolean =>
  end !== null && end === spanOfPrefix(key).end;
