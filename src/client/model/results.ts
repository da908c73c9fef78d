/** The results of calls that differ from the API's responses, which are in `responses.ts`. */
import type {
  Account,
  KeyValue,
  ListAnswer,
  ListedKey,
  LockAnswer,
  WatchedChange,
  WatchProgress,
} from "./responses";
import type { StoredValue } from "./values";

/**
 * The maximum age of a stale read in ms. It is "unknown" until the node has had contact with a
 * leader, and null for a linearizable read.
 */
export type Staleness = number | "unknown" | null;

/** The result of reading a key from a node's local state. */
export interface StaleRead<Value = StoredValue> {
  /** Null if the key does not exist on that node. */
  readonly item: KeyValue<Value> | null;
  readonly staleness_ms: Staleness;
}

/** A page of keys in byte order. */
export interface ListPage<Item = ListedKey> extends Omit<ListAnswer, "items"> {
  readonly items: readonly Item[];
  readonly staleness_ms: Staleness;
}

/** The result of `deletePrefix`. */
export interface DeletedPrefix {
  /** The number of keys. Null if a retry came after this revision was compacted. */
  readonly deleted: number | null;
  readonly revision: number;
}

/** All changes that one revision made to the watched keys. */
export interface WatchedRevision<Value = StoredValue> extends WatchProgress {
  /** Empty in a `progress` notification, which confirms all changes up to `revision`. */
  readonly events: readonly WatchedChange<Value>[];
}

/** The whole store, consistent at one revision. Disposing of it cancels an unread download. */
export interface Backup extends AsyncDisposable {
  readonly revision: number;
  /** The maximum age of a backup that was requested as `stale`. */
  readonly staleness_ms?: number | "unknown";
  /** The backup file. The stream fails if the node does. */
  readonly stream: ReadableStream<Uint8Array<ArrayBuffer>>;
}

/** The permissions of an account. */
export interface Rights extends Pick<Account, "read" | "write" | "cluster"> {}

export type Acquired = Pick<LockAnswer, "key" | "token">;
