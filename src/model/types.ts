/**
 * The types that all modules share, and their constructors.
 *
 * An *entry* is a record of the log. A *command* in it changes the replicated state. A machine
 * takes *events* and returns *effects*.
 */

declare const brand: unique symbol;
type Branded<T, Name extends string> = T & { readonly [brand]: Name };

/** A member ID: a positive integer that is never reused within a cluster. */
export type NodeId = Branded<number, "NodeId">;
/** Raft's logical clock (Raft §5.1). 0 means "no term yet". */
export type Term = Branded<number, "Term">;
/** A position in the log. The first entry has index 1; 0 means "before the first". */
export type LogIndex = Branded<number, "LogIndex">;
/** A counter of the writes that changed keys. It is the same on every node. */
export type Revision = Branded<number, "Revision">;
/** Identifies a data directory: 128 random bits in hex, generated when it is created. */
export type DiskId = Branded<string, "DiskId">;
/** 128 bits in hex: SHA-256 of the cluster token and the sorted founders; see `cluster-id.ts`. */
export type ClusterId = Branded<string, "ClusterId">;
/** The number of times that a node has started on this data directory. */
export type Incarnation = Branded<number, "Incarnation">;
/**
 * A random number that identifies a node's process. It distinguishes two processes that run on
 * copies of one data directory and have the same incarnation.
 */
export type StartId = Branded<number, "StartId">;

/**
 * A 64-bit lease ID, or 0 for no lease. Unless the client chose it, it is derived from the granting
 * entry. It is a `bigint` only if it is not a safe integer, so `===` compares IDs correctly.
 */
export type LeaseId = Branded<number | bigint, "LeaseId">;

/** An account ID, or 0 for no account; see `access.ts`. */
export type AccountId = Branded<number, "AccountId">;

/** A byte string with one character per byte; see `key.ts`. */
export type Key = Branded<string, "Key">;

export const nodeId = (value: number): NodeId => value as NodeId;
export const term = (value: number): Term => value as Term;
export const logIndex = (value: number): LogIndex => value as LogIndex;
export const revision = (value: number): Revision => value as Revision;
export const diskId = (value: string): DiskId => value as DiskId;
export const clusterId = (value: string): ClusterId => value as ClusterId;
export const incarnation = (value: number): Incarnation => value as Incarnation;
export const leaseId = (id: number | bigint) => (id < 2 ** 53 ? Number(id) : id) as LeaseId;
export const NO_LEASE = leaseId(0);
export const accountId = (value: number): AccountId => value as AccountId;
export const NO_ACCOUNT = accountId(0);
export const startId = (value: number): StartId => value as StartId;
/** Exclusive upper bound. Request IDs count up from the start ID and must remain safe integers. */
export const START_ID_LIMIT = 2 ** 48;

/** Adds `distance`, which may be negative, to a log index. */
export const indexPlus = (index: LogIndex, distance: number): LogIndex =>
  (index + distance) as LogIndex;

/**
 * The value of a key. A JSON string is stored as `text`, any other JSON value as compact `json`.
 * `byteLength` is the size in UTF-8, if that is known without measuring the text.
 */
export type Value =
  | { readonly kind: "text"; readonly text: string; readonly byteLength?: number }
  | { readonly kind: "json"; readonly json: string; readonly byteLength?: number }
  | { readonly kind: "bytes"; readonly bytes: Uint8Array };
/** Commands, snapshots and hashes store a kind as its index in this list. Never reorder it. */
export const VALUE_KINDS: readonly Value["kind"][] = ["text", "json", "bytes"];

/** A key with its value and metadata. */
export interface KeyValue {
  readonly key: Key;
  readonly value: Value;
  readonly createRevision: Revision;
  readonly modRevision: Revision;
  /** The number of sets since the key was last created; 1 for a new key. */
  readonly version: number;
  /** Absent if the key has no lease. */
  readonly lease?: LeaseId;
  /** What remains of the key's TTL. Absent if it has none, and in watch events and history. */
  readonly expiresInMs?: number;
}

/** `host:port` of a TCP listener. */
export type Address = string;

/** A member in the cluster configuration. */
export interface Member {
  readonly id: NodeId;
  readonly peerAddress: Address;
  /** null until an entry has bound the member to its data directory. */
  readonly diskId: DiskId | null;
  /** Its `--name`, which is unique among the members. Absent if it has none. */
  readonly name?: string;
}

/** A member that replicates the log but does not vote. */
export interface Learner extends Member {
  /** If true, it is promoted only on request. Otherwise it is promoted once it has caught up. */
  readonly stays: boolean;
}

/** The tombstone of a removed member. Its votes and acknowledgments no longer count. */
export interface RemovedMember {
  readonly id: NodeId;
  /** null if it was never bound to a data directory. */
  readonly diskId: DiskId | null;
}

/**
 * The cluster membership. Every configuration entry contains all of it. Invariant: each ID appears
 * at most once across the three lists.
 */
export interface Configuration {
  readonly voters: readonly Member[];
  readonly learners: readonly Learner[];
  readonly removed: readonly RemovedMember[];
}

/** Returns an initial configuration, which has only voters. */
export const initialConfiguration = (voters: readonly Member[]): Configuration => ({
  voters,
  learners: [],
  removed: [],
});

/** Returns all voters and learners. */
export const membersOf = ({ learners, voters }: Configuration): readonly Member[] =>
  learners.length === 0 ? voters : [...voters, ...learners];

/** A membership change that an operator or a named node requests. */
export type MembershipChange =
  /** Adds a learner, which is promoted once it has caught up unless `stays` is set. */
  | {
      readonly kind: "add";
      readonly id: NodeId;
      readonly peerAddress: Address;
      readonly stays: boolean;
    }
  /** `force` removes the member even if the remaining reachable voters are not a quorum. */
  | { readonly kind: "remove"; readonly id: NodeId; readonly force: boolean }
  | { readonly kind: "move"; readonly id: NodeId; readonly peerAddress: Address }
  | { readonly kind: "promote"; readonly id: NodeId }
  /** Turns a voter into a learner, which is promoted again once it has caught up. */
  | { readonly kind: "demote"; readonly id: NodeId }
  | { readonly kind: "name"; readonly id: NodeId; readonly name: string }
  /** Adds a learner with a new ID. The same entry removes the member that had its name. */
  | {
      readonly kind: "enroll";
      readonly name: string;
      readonly peerAddress: Address;
      readonly diskId: DiskId;
      /** The change is refused unless this is still the member that has the name. */
      readonly replaces: NodeId | null;
    };

export type EntryKind = "noop" | "configuration" | "command";

/** A proposed entry that has no index yet. */
export type EntryDraft =
  | { readonly kind: "noop" }
  | { readonly kind: "configuration"; readonly configuration: Configuration }
  | { readonly kind: "command"; readonly command: Uint8Array };

/**
 * A log entry. `record` is its encoding, including the checksum. Disk and wire use the same bytes,
 * so a follower appends what it receives without re-encoding it.
 */
export interface LogEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  /** The log clock. It never decreases, and advances only while the cluster has a leader. */
  readonly timeMs: number;
  /** Present exactly when `kind` is "configuration". */
  readonly configuration: Configuration | null;
  /** Length, CRC-32 and payload. A command is at the end; see `decodeEntryCommand`. */
  readonly record: Uint8Array;
}

/** State that must be durable before any message that depends on it is sent (Raft figure 2). */
export interface HardState {
  readonly term: Term;
  readonly votedFor: NodeId | null;
}

/** A configuration and the index of its entry. The initial configuration has index 0. */
export interface ConfigurationEntry {
  readonly index: LogIndex;
  readonly configuration: Configuration;
}

/** Identifies a snapshot by its last included index and term (Raft §7) and by its file. */
export interface SnapshotInfo {
  /** The snapshot replaces all entries up to and including this index. */
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  readonly byteLength: number;
  /**
   * CRC-32 of the file except for its last record, which stores this value. It distinguishes
   * different encodings of the same state.
   */
  readonly checksum: number;
}

/** Whether both describe the same file. */
export const isSameSnapshot = (a: SnapshotInfo, b: SnapshotInfo): boolean =>
  a.lastIndex === b.lastIndex &&
  a.lastTerm === b.lastTerm &&
  a.byteLength === b.byteLength &&
  a.checksum === b.checksum;

/** An inclusive range of the log. Invariant: `firstIndex <= lastIndex`. */
export interface IndexRange {
  readonly firstIndex: LogIndex;
  readonly lastIndex: LogIndex;
}

export const ROLES = ["Leader", "Follower", "Candidate"] as const;
export type Role = (typeof ROLES)[number];
