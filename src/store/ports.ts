/**
 * What the store asks of a file system, and what the actors may ask of the store.
 *
 * The contract of durability: bytes written are promised only after a data sync that *started*
 * after the write has succeeded; a new, renamed or removed name only after the directory was
 * synced. After a failed sync nothing is promised any more and the node must stop (a retry may
 * "succeed" over lost pages). The one exception is a disk without room for what is kept in memory:
 * that is written again, all of it, before the next sync.
 */
import type { AccessTable } from "../model/access";
import type {
  Address,
  ClusterId,
  Configuration,
  ConfigurationEntry,
  DiskId,
  EntryKind,
  HardState,
  Incarnation,
  LogEntry,
  LogIndex,
  NodeId,
  Revision,
  SnapshotInfo,
  Term,
} from "../model/types";

/** An open file. Positions and lengths are in bytes. */
export interface File {
  size(): number;
  /** Up to `length` bytes from `position`; fewer only at the end of the file. */
  read(position: number, length: number): Uint8Array;
  /**
   * Writes all of `bytes` at `position`. Errors: `NoSpaceError` when the disk is full, and a part
   * of them may be there; any other error is fatal to the node.
   */
  write(position: number, bytes: Uint8Array): void;
  /**
   * Makes written bytes durable, blocking. Errors: `NoSpaceError` when the disk is full; what was
   * written since the last sync may then be lost, though it can still be read. Any other error is
   * fatal to the node.
   */
  dataSync(): void;
  /** The same without blocking; `done` is called exactly once, never synchronously. */
  startDataSync(done: (error: Error | null) => void): void;
  close(): void;
}

/** The disk is full. The write may have been partial. */
export class NoSpaceError extends Error {
  override readonly name = "NoSpaceError";
}

/** The node's data directory. Names are plain file names inside it: there are no subfolders. */
export interface FileSystem {
  /** Takes sole ownership of the directory. Errors: `StartupError` `data_locked`. */
  lock(): void;
  unlock(): void;
  /** All file names, sorted by code unit. */
  list(): readonly string[];
  exists(name: string): boolean;
  /** Errors when it does not exist and `create` is false. */
  open(name: string, options: { readonly create: boolean }): File;
  rename(from: string, to: string): void;
  remove(name: string): void;
  /** Makes created, renamed and removed names durable. */
  syncDirectory(): void;
  /** A path a person can open, for messages. */
  describe(name: string): string;
}

/** The addresses of a node's peer port; null where they are unknown. */
export interface FirstPeerPort {
  /** Where the peer port listened, as far as that was written down. */
  readonly listen: Address | null;
  /** Where the others were told to dial it at its first start; null once it has moved since. */
  readonly configured: Address | null;
}

/** Who this data directory belongs to; written once, but for the incarnation and a move. */
export interface Identity extends FirstPeerPort {
  readonly nodeId: NodeId;
  readonly clusterId: ClusterId;
  readonly diskId: DiskId;
  /** Of this start; grows by one durably before anything is sent. */
  readonly incarnation: Incarnation;
  /** The configuration that the log begins with. */
  readonly founders: Configuration;
  /**
   * Checksum of the backup that the cluster was founded from, of which its id is made too, so that
   * a blank founder never joins restored ones; null for a cluster that began with nothing.
   */
  readonly restoredFrom: number | null;
}

/** What the machine needs of an entry that is already in the log. */
export interface EntrySummary {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  /** Length of the record in bytes. */
  readonly byteLength: number;
  readonly configuration: Configuration | null;
}

/** The newest snapshot a restart could use; its state is in the projection already. */
export interface RecoveredSnapshot {
  readonly info: SnapshotInfo;
  readonly configuration: ConfigurationEntry;
  /** The time of its last entry. */
  readonly timeMs: number;
}

/** What a restart found. */
export interface Recovered {
  readonly hardState: HardState;
  readonly snapshot: RecoveredSnapshot | null;
  /** The entry before the first of `entries`; index and term 0 for a whole log. */
  readonly base: { readonly index: LogIndex; readonly term: Term };
  /**
   * Behind `base` without a gap; the snapshot's last entry is `base` or among them. To be read once
   * and let go: a long log has a million of them.
   */
  readonly entries: readonly EntrySummary[];
  /** Known committed when the log was last written; never above `entries`' last index. */
  readonly commitIndex: LogIndex;
  /**
   * The highest index this node may have acknowledged where the log now ends below it; else null.
   * Until the log has reached it again the node neither votes nor counts.
   */
  readonly forgottenUpTo: LogIndex | null;
  /** One line for the log when an unacknowledged tail was trimmed, else null. */
  readonly trimmed: string | null;
  /** One line for the log for each snapshot that could not be used. */
  readonly damagedSnapshots: readonly string[];
  /** Why state and log were discarded at this start; null where they were not. */
  readonly discarded: string | null;
}

/** Called when everything up to `lastIndex`, as written by `generation`, is durable. */
export type DurableListener = (lastIndex: LogIndex, generation: number) => void;

/** Called when a data sync of the log begins; what it returns, when that has ended. */
export type SyncListener = () => () => void;

export interface AppendOptions {
  readonly generation: number;
  /** As far as the caller knows. */
  readonly commitIndex: LogIndex;
}

/**
 * The event-sourced log. All indexes inclusive. `SegmentedLog` stores it. A node uses it through
 * `BufferingLog`, whose `append` keeps entries in memory instead of throwing on a full disk.
 */
export interface LogStore {
  /** The entry before the first that can be read; 0 for a whole log. */
  readonly baseIndex: LogIndex;
  /** Invariant: `baseIndex <= lastIndex`. */
  readonly lastIndex: LogIndex;
  readonly durableIndex: LogIndex;
  /** Bytes appended since start, for metrics. */
  readonly bytesWritten: number;
  readonly syncs: number;
  /**
   * Appends entries whose first index is at most `lastIndex + 1`; a lower one replaces the tail
   * from there on (logically: segments are append-only). Begins a data sync, or joins the next
   * one when a sync is under way. `generation` counts the caller's truncations and comes back
   * with the completion, so that a late one is recognised (etcd's append ABA).
   * Errors: `NoSpaceError` when not even the reserve holds them; nothing was appended then. On a
   * disk where even an overwrite needs room, a part of them may come back after a crash: the caller
   * keeps them and tries again, so that this is a log that it had.
   */
  append(entries: readonly LogEntry[], options: AppendOptions): void;
  /** Entries `first…last`, at most `bytesMax` bytes but at least one entry. */
  read(first: LogIndex, last: LogIndex, bytesMax: number): readonly LogEntry[];
  /**
   * The next batch begins a new segment, so that those before it can soon be cut off whole; unless
   * the present one is mostly empty.
   */
  roll(): void;
  /**
   * Forgets the entries up to and with `baseIndex`, which a durable snapshot stands for, and
   * removes the segments that hold nothing else.
   */
  cut(baseIndex: LogIndex): void;
  /**
   * Replaces the whole log by nothing behind `last`, the end of a durable snapshot; durable when it
   * returns. Of appends before it nothing is heard any more. A disk that has not even room for the
   * new segment's first bytes is fatal: the next start does the same, for it finds the snapshot.
   */
  reset(last: { readonly index: LogIndex; readonly term: Term }): void;
  /** Takes the room for that, before the snapshot gets its name; false where there is none. */
  prepareReset(): boolean;
  /** Writes term and vote; `done` once durable. Later calls replace earlier waiting ones. */
  persistHardState(hardState: HardState, done: () => void): void;
  /**
   * Notes, in the background, that no acknowledged entry is missing any more, so that the next
   * start does not ask again.
   */
  clearForgotten(): void;
  /** True while entries wait for room: append no more. */
  readonly isFull: boolean;
  /** True while the reserve is whole and there is room for more. */
  readonly hasRoom: boolean;
  /** Tries to win the reserve back; called now and then by the host. */
  restoreReserve(): void;
  /**
   * Repeats the log's durable mark beside the hard state if it has moved, in the background, so
   * that a log that was cut short is noticed at the next start. Also tries again the syncs that
   * found the disk full. Called about once a second by the host.
   */
  repeatMark(): void;
  /** Waits for what was written, then releases files and the lock. */
  close(done: () => void): void;
}

/** What a snapshot says about itself before its contents. */
export interface SnapshotHead extends StateHead {
  readonly clusterId: ClusterId;
  /** The last one at or before `lastIndex`. */
  readonly configuration: ConfigurationEntry;
}

/** What it says of the state. */
export interface StateHead {
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** The time of the last entry. */
  readonly timeMs: number;
  readonly revision: Revision;
  readonly keyCount: number;
  readonly answerCount: number;
  /** What commands the state has had; 0 for files of format 1, which hold no history. */
  readonly level: number;
  /** See `KvState`. */
  readonly compactedRevision: Revision;
  readonly eventsFrom: Revision;
  readonly eventCount: number;
  readonly access: AccessTable;
  /** Of the state: see `KvProjection.stateHash`. */
  readonly stateHash: string;
}

/** The file is not a whole, unharmed snapshot. */
export class SnapshotDamagedError extends Error {
  override readonly name = "SnapshotDamagedError";
}
