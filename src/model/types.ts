/**
 * The types that all modules share, and their constructors.
 *
 * An *entry* is a record of the log. A *command* in it changes the replicated state. A machine
 * takes *events* and returns *effects*.
 */

declare const brand: unique symbol;
type Branded<T, Name extends string> = T & { readonly [brand]: Name };

/** A member's number: a positive integer, unique in its cluster for ever. */
export type NodeId = Branded<number, "NodeId">;
/** Raft's logical clock (Raft §5.1). 0 means "no term yet". */
export type Term = Branded<number, "Term">;
/** A position in the log. The first entry has index 1; 0 means "before the first". */
export type LogIndex = Branded<number, "LogIndex">;
/** The store's own count of effective mutations, the same on every node. */
export type Revision = Branded<number, "Revision">;
/** 128 random bits in hex, drawn once by each data directory. */
export type DiskId = Branded<string, "DiskId">;
/** 128 bits in hex: SHA-256 of the cluster token and the sorted founders; see `cluster-id.ts`. */
export type ClusterId = Branded<string, "ClusterId">;
/** How often this data directory has been started, from 1. */
export type Incarnation = Branded<number, "Incarnation">;
/**
 * A random number drawn by each process that runs a node: two that run on copies of one data
 * directory may have the same incarnation, and differ in this.
 */
export type StartId = Branded<number, "StartId">;

/**
 * A lease's number: the index of the entry that granted it (plus the revision, from level 5
 * on), unless a client chose one, of 64 bits.
 * A `bigint` exactly where a double can't hold it, so that `===` compares leases. 0 is none.
 */
export type LeaseId = Branded<number | bigint, "LeaseId">;

/** An account's number: see `access.ts`. 0 stands for none. */
export type AccountId = Branded<number, "AccountId">;

/** A key's bytes, each as one character: see `key.ts`. */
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
export const NOBODY = accountId(0);
export const startId = (value: number): StartId => value as StartId;
/** Exclusive. So low that a process can count its requests from here on in exact numbers. */
export const START_ID_LIMIT = 2 ** 48;

/** The index `distance` behind (or, negative, before) `index`. */
export const indexPlus = (index: LogIndex, distance: number): LogIndex =>
  (index + distance) as LogIndex;

/** What a key holds. JSON strings are `text`; every other JSON value is its compact text. */
export type Value =
  | { readonly kind: "text"; readonly text: string }
  | { readonly kind: "json"; readonly json: string }
  | { readonly kind: "bytes"; readonly bytes: Uint8Array };
/** By the numbers that stand for them in commands, snapshots and hashes: these never change. */
export const VALUE_KINDS: readonly Value["kind"][] = ["text", "json", "bytes"];

/** A key and what the store knows of it. */
export interface KeyValue {
  readonly key: Key;
  readonly value: Value;
  readonly createRevision: Revision;
  readonly modRevision: Revision;
  /** Sets since the key was last created; 1 for a new key. */
  readonly version: number;
  /** Absent where the key is attached to none. */
  readonly lease?: LeaseId;
}

/** `host:port` of a TCP listener. */
export type Address = string;

/** One member as the log knows it. */
export interface Member {
  readonly id: NodeId;
  readonly peerAddress: Address;
  /** null until an entry has bound the member to its data directory. */
  readonly diskId: DiskId | null;
}

/** Gets the log like a voter, and has no say. */
export interface Learner extends Member {
  /** Stays one until told otherwise; any other is promoted once it keeps up. */
  readonly stays: boolean;
}

/** A tombstone: an id that took part once. What its disk promised counts no more. */
export interface RemovedMember {
  readonly id: NodeId;
  /** null where it was never bound. */
  readonly diskId: DiskId | null;
}

/**
 * Who takes part. The whole of it travels in every configuration entry. Invariant: an id stands in
 * one of the three lists at most, and once.
 */
export interface Configuration {
  readonly voters: readonly Member[];
  readonly learners: readonly Learner[];
  readonly removed: readonly RemovedMember[];
}

/** A cluster as it begins: voters alone. */
export const foundedBy = (voters: readonly Member[]): Configuration => ({
  voters,
  learners: [],
  removed: [],
});

/** Everyone who gets the log. */
export const membersOf = ({ learners, voters }: Configuration): readonly Member[] =>
  learners.length === 0 ? voters : [...voters, ...learners];

/** What an operator wants of the configuration. */
export type MembershipChange =
  /** A learner first; promoted by itself once it keeps up, unless it `stays` one. */
  | {
      readonly kind: "add";
      readonly id: NodeId;
      readonly peerAddress: Address;
      readonly stays: boolean;
    }
  /** `force`: even if those who are left and reachable are no majority. */
  | { readonly kind: "remove"; readonly id: NodeId; readonly force: boolean }
  | { readonly kind: "move"; readonly id: NodeId; readonly peerAddress: Address }
  | { readonly kind: "promote"; readonly id: NodeId };

export type EntryKind = "noop" | "configuration" | "command";

/** An entry on its way into a leader's log, before it has an index. */
export type EntryDraft =
  | { readonly kind: "noop" }
  | { readonly kind: "configuration"; readonly configuration: Configuration }
  | { readonly kind: "command"; readonly command: Uint8Array };

/**
 * A log record. `record` is its one encoding: the same bytes on disk and on the wire, checksum
 * included, so that a follower appends what it received without encoding it again.
 */
export interface LogEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  /** Never goes back along the log, and passes only while a node leads. Units: ms. */
  readonly timeMs: number;
  /** Present exactly when `kind` is "configuration". */
  readonly configuration: Configuration | null;
  /** Length, CRC-32 and payload; a command stands at its end: see `decodeCommandIn`. */
  readonly record: Uint8Array;
}

/** What must be on disk before any message that speaks of it (Raft figure 2, "persistent"). */
export interface HardState {
  readonly term: Term;
  readonly votedFor: NodeId | null;
}

/** A configuration and the entry that put it in force; the founding one has index 0. */
export interface ConfigurationEntry {
  readonly index: LogIndex;
  readonly configuration: Configuration;
}

/** A snapshot as nodes speak of it: "the last included index and term" (Raft §7), and its file. */
export interface SnapshotInfo {
  /** It stands for every entry up to this one. */
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  readonly byteLength: number;
  /**
   * CRC-32 over all of the file but its last record, which repeats it: tells two encodings of one
   * state apart.
   */
  readonly checksum: number;
}

/** Whether they are one and the same file. */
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
