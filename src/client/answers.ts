/**
 * What calls answer, in the API's own shapes. `scripts/client-types.ts` fails to compile where a
 * shape differs from the schema of its route.
 */
import type { StoredValue } from "./values";

/** A key, its value and its revisions. */
export interface KeyValue<Value = StoredValue> {
  key: string;
  /** Present where `key` stands for bytes. */
  key_encoding?: "base64";
  readonly value: Value;
  /** The revision at which the key was created. */
  create_revision: number;
  /** The revision at which the key was last set; `ifRevision` compares it. */
  mod_revision: number;
  /** How often the key was set since it was created. */
  version: number;
  /** The lease that the key ends with, if any. */
  lease?: string;
}

/** Where a write stands in the log, and the revision that it led to. */
export interface SetAnswer {
  key: string;
  revision: number;
  term: number;
  index: number;
}
export interface DeleteAnswer extends SetAnswer {
  /** False where there was no such key. */
  deleted: boolean;
}

/** How old a stale answer may be, in ms; "unknown" before any contact; null for one that is not. */
export type Staleness = number | "unknown" | null;

/** A key as one node's own copy has it. */
export interface StaleRead<Value = StoredValue> {
  /** null where that copy has no such key. */
  readonly item: KeyValue<Value> | null;
  readonly staleness_ms: Staleness;
}

/** A listed key; its value is absent where only keys were asked for. */
export interface ListedKey<Value = StoredValue> extends Omit<KeyValue, "value"> {
  readonly value?: Value;
}

/** A page of keys, in the order of their bytes. */
export interface ListPage<Item = ListedKey> {
  readonly items: readonly Item[];
  next_cursor: string | null;
  revision: number;
  readonly staleness_ms: Staleness;
}

/** A change of a key: a version, or the end of its life. */
export type KeyChange<Value = StoredValue> =
  | ({ readonly type: "set" } & KeyValue<Value>)
  | {
      readonly type: "delete";
      readonly key: string;
      readonly key_encoding?: "base64";
      readonly mod_revision: number;
    };
/** Changes of a key, newest first. */
export interface HistoryPage<Value = StoredValue> {
  readonly items: readonly KeyChange<Value>[];
  /** `before` for the next page; null on the last. */
  next_before: number | null;
  revision: number;
}
export interface CompactAnswer {
  /** The oldest revision that can be read. */
  compacted_revision: number;
  revision: number;
  term: number;
  index: number;
}

/** A committed entry, its value as it was stored. */
export interface LogItem {
  index: number;
  term: number;
  /** Such as `SET name`. */
  command: string;
  key: string | null;
  /** Present where `key` stands for bytes. */
  key_encoding?: "base64";
  readonly value: StoredValue;
  /** False where it changed nothing; null where that is unknown. */
  took_effect: boolean | null;
  /** Why an entry changed nothing; null unless `took_effect` is false. */
  reason:
    | "precondition_failed"
    | "key_not_found"
    | "repeated"
    | "idempotency_mismatch"
    | "no_change"
    | "refused"
    | null;
}
export interface LogPage {
  readonly items: readonly LogItem[];
  next_from: number;
  commit_index: number;
}

/** What the node that answers knows of every node. */
export interface StatusAnswer {
  cluster_id: string;
  term: number;
  leader: { id: number; address: string | null } | null;
  quorum: { voters: number; needed: number; reachable: number };
  nodes: NodeStatus[];
  /** Of the commands in use: from 1 on there are transactions and history. */
  level?: number;
  /** Members whose version does not know the next level. */
  level_held_back_by?: number[];
}
export interface NodeStatus {
  id: number;
  address: string | null;
  peer_address: string;
  peers: string[];
  role: "Leader" | "Follower" | "Candidate" | null;
  healthy: boolean;
  voter: boolean;
  term: number | null;
  commit_index: number | null;
  applied_index: number | null;
  last_log_index: number | null;
  snapshot_index: number | null;
  /** A snapshot on its way from the leader; absent while none is. */
  installing?: { snapshot_index: number; received_bytes: number; total_bytes: number };
  last_contact_ms: number | null;
}

export interface MemberAnswer {
  id: number;
  peer_address: string;
  /** Of its API; null where it was never met. */
  address: string | null;
  /** `joining`: a learner that the cluster has not met yet. */
  state: "joining" | "learner" | "voter";
  voter: boolean;
  /** False for what is promoted once it keeps up. */
  stays_learner: boolean;
  healthy: boolean;
  last_log_index: number | null;
}
export interface MembersAnswer {
  cluster_id: string;
  leader_id: number | null;
  /** The entry that says so; 0 for the founders. */
  index: number;
  committed: boolean;
  members: MemberAnswer[];
  /** Ids that are never used again. */
  removed: number[];
  /** The members that the log began with. */
  founders: { id: number; peer_address: string }[];
}
export interface RemovedAnswer {
  id: number;
  removed: true;
  index: number;
  /** Present while too few of the remaining members answer. */
  committed?: false;
}
export interface TransferAnswer {
  leader_id: number;
}
export interface SnapshotAnswer {
  node: number;
  /** The last log index that it contains. */
  index: number;
  term: number;
  /** The length of its file. */
  bytes: number;
}

/** Everything, consistent at one revision. */
export interface Backup {
  readonly revision: number;
  /** The file, as it comes; it ends with an error where the node does. */
  readonly stream: ReadableStream<Uint8Array<ArrayBuffer>>;
}

export interface Rights {
  /** Prefixes of keys; an empty one stands for all. */
  read: string[];
  write: string[];
  /** `operate`: members, snapshots, compaction. `administer`: accounts, too. */
  cluster: "none" | "operate" | "administer";
}

export interface Account extends Rights {
  name: string;
  proof: "token" | "password" | "certificate";
  expires_at: string | null;
}

export interface MadeAccount extends Account {
  /** Told once; null for an account without one. */
  token: string | null;
}

/** A lease that was granted or renewed just now. */
export interface LeaseAnswer {
  lease: string;
  /** Counted from the sending of the request. */
  ttl_ms: number;
}

export interface LeaseStatus extends LeaseAnswer {
  expires_in_ms: number;
  key_count: number;
  /** The first 100 keys that end with it. */
  keys: { key: string; key_encoding?: "base64" }[];
}

export interface LeasePage {
  items: LeaseStatus[];
  /** `after` for the next page; null on the last. */
  next_after: string | null;
  revision: number;
}

/** The holder of a lock, or an elected leader. */
export interface Leader<Value = StoredValue> {
  readonly key: string;
  readonly key_encoding?: "base64";
  readonly token: number;
  readonly lease?: string;
  /** What it says of itself. */
  readonly value: Value;
}

export interface Acquired {
  readonly key: string;
  readonly token: number;
}

/** What an operation answers: the members of its kind are there. */
export interface OperationAnswer<Value = StoredValue> {
  /** Of `set`. */
  readonly key?: string;
  readonly key_encoding?: "base64";
  readonly version?: number;
  /** Of `delete` and `delete_prefix`: how many keys there were. */
  readonly deleted?: number;
  /** Of `get`; null where there is no such key. */
  readonly item?: KeyValue<Value> | null;
  /** Of `list`. */
  readonly items?: readonly ListedKey<Value>[];
  readonly more?: boolean;
  /** Of a transaction within. */
  readonly succeeded?: boolean;
  readonly results?: readonly OperationAnswer<Value>[];
}

export interface TxnAnswer<Value = StoredValue> {
  /** Whether all conditions held: `then` was done. */
  readonly succeeded: boolean;
  /** One for each operation; null where they are too large, or no longer kept. */
  readonly results: readonly OperationAnswer<Value>[] | null;
  readonly revision: number;
  readonly term: number;
  readonly index: number;
}

/** A change of a key that is watched. */
export type WatchedChange<Value = StoredValue> = KeyChange<Value> & {
  /** With `previous`: null where the key was absent. */
  readonly previous?: KeyValue<Value> | null;
};

/** All that one revision changed of the keys. */
export interface WatchedRevision<Value = StoredValue> {
  readonly revision: number;
  /** None where it is only said, with `progress`, that nothing up to the revision is missing. */
  readonly events: readonly WatchedChange<Value>[];
}
