/** All that the API may know of a node. */
import type { AccessHandle } from "../model/access";
import type { ChangeAnswer, ClusterStatus, Members } from "../model/cluster-status";
import type { CommandResult, GrantCommand, KeyCommand, RevokeCommand } from "../model/command";
import type { LeaseDetail, LeaseRange, LeaseStatus, RenewalOptions } from "../model/lease";
import type {
  Backup,
  Consistency,
  Done,
  LogPage,
  ReadContext,
  RequestContext,
  RequestKind,
  RequestOf,
  ResponseOf,
} from "../model/request";
import type { KeySpan, OperationResult, SpanPart, Txn } from "../model/txn";
import type {
  AccountId,
  Address,
  ClusterId,
  Key,
  KeyValue,
  LeaseId,
  LogIndex,
  MembershipChange,
  NodeId,
  Revision,
  SnapshotInfo,
  Term,
} from "../model/types";
import type { Watch, WatchRequest, WatchSink } from "../model/watch";
import type { KeyChange } from "../store/kv/key-pages";

export type * from "../model/cluster-status";
export type {
  Backup,
  Consistency,
  EntryOutcome,
  LogPage,
  NoEffectReason,
  ReadContext,
} from "../model/request";
export { NO_EFFECT_REASONS } from "../model/request";

export interface ReadOptions {
  readonly consistency: Consistency;
  readonly timeoutMs: number;
  /** A revision that is kept; the present one where absent. */
  readonly revision?: Revision;
}
export interface ListOptions extends ReadOptions {
  readonly prefix: Key;
  /** Only keys after this one; null from the first. */
  readonly after: Key | null;
  readonly limit: number;
  /** Stop a page after this many bytes of keys and values. */
  readonly bytesMax: number;
}
export interface ListAnswer extends ReadContext {
  readonly items: readonly KeyValue[];
  readonly more: boolean;
}

/** Which changes of a key to answer, from the newest on. */
export interface ChangesOptions extends ReadOptions {
  /** Only changes before this revision; null from the newest. */
  readonly before: Revision | null;
  readonly limit: number;
  readonly bytesMax: number;
}
export interface TxnOptions {
  readonly idempotencyKey: string | null;
  readonly timeoutMs: number;
  /** The most keys and values in `results`; `LIST_BYTES_MAX` where absent. Units: bytes. */
  readonly answerBytesMax?: number;
  readonly account?: AccountId | undefined;
}
export interface TxnAnswer extends Pick<ReadContext, "release"> {
  readonly result: CommandResult;
  /** What the chosen operations answer; null where it is too large or not kept any more. */
  readonly results: readonly OperationResult[] | null;
}

/** Cheap facts that every answer carries in its headers. */
export interface NodeVitals {
  readonly id: NodeId;
  readonly clusterId: ClusterId;
  readonly leaderId: NodeId | null;
  readonly term: Term;
  readonly revision: Revision;
}

/** What a node keeps of the cluster's data. Units: bytes of keys and values. */
export interface Holdings {
  readonly liveBytes: number;
  readonly historyBytes: number;
  /** False while its disk is full. */
  readonly hasDiskRoom: boolean;
}

/** One sample for `/metrics`. */
export interface Metric {
  readonly name: string;
  readonly help: string;
  readonly type: "counter" | "gauge";
  readonly samples: readonly {
    readonly labels: Readonly<Record<string, string>>;
    readonly value: number;
  }[];
}

/** A metric of one sample. */
export const gauge = (name: string, help: string, value: number): Metric => ({
  name,
  help,
  type: "gauge",
  samples: [{ labels: {}, value }],
});

/** A timeout for an internal read, which can take three round trips: `msMin` or more. */
export const readTimeoutMs = (node: Pick<NodeHandle, "electionTimeoutMs">, msMin: number): number =>
  Math.max(msMin, 3 * node.electionTimeoutMs);

export interface NodeHandle extends AccessHandle {
  vitals(): NodeVitals;
  holdings(): Holdings;
  /** Of keys, leases and answers: equal on all nodes that have applied the same writes. */
  contentHash(): string;
  /** Whether revisions before the present one can be read, as far as they are kept. */
  readonly hasHistory: boolean;
  /**
   * Has a command committed and applied, on whichever node leads, and answers its result. It is
   * judged by the rights that its `account` has at that moment. Errors: `RequestError` with a true
   * outcome.
   */
  propose(command: KeyCommand, timeoutMs: number, account?: AccountId): Promise<CommandResult>;
  /** Whether there is room for a write now. `propose` finds it for itself: this asks beforehand. */
  readonly admitsWrites: boolean;
  /**
   * Comes back once there is room for one, whose body need not be read until then. Errors:
   * `overloaded`, a while later but within `timeoutMs`, and `shutting_down`.
   */
  awaitAdmission(timeoutMs: number): Promise<void>;
  /**
   * Comes back once there is memory for a write of so many bytes, with what gives it back. Errors:
   * `overloaded`, `shutting_down`.
   */
  awaitMemory(bytes: number, timeoutMs: number): Promise<() => void>;
  /** One key, or null where absent. Errors: `RequestError`. */
  get(key: Key, options: ReadOptions): Promise<ReadContext & { readonly item: KeyValue | null }>;
  list(options: ListOptions): Promise<ListAnswer>;
  /** The first keys of a span, and how many it has in all. */
  within(
    span: KeySpan,
    options: ReadOptions & SpanPart,
  ): Promise<ReadContext & { readonly items: readonly KeyValue[]; readonly count: number }>;
  /** What has become of a key, as far as it is kept. */
  changesOf(
    key: Key,
    options: ChangesOptions,
  ): Promise<ReadContext & { readonly changes: readonly KeyChange[]; readonly more: boolean }>;
  /** Errors: `not_enabled` while a member cannot apply transactions, and those of a write. */
  transact(txn: Txn, options: TxnOptions): Promise<TxnAnswer>;
  /**
   * Tells `sink` what becomes of some keys, in the order of the revisions. `from` may be a revision
   * that has not been yet. Errors: `compacted`, `not_enabled`, `overloaded`, and those of a read.
   */
  watch(request: WatchRequest, timeoutMs: number, sink: WatchSink): Promise<Watch>;
  /** Grants a lease, or ends one and deletes its keys. Errors: those of `transact`. */
  changeLease(
    command: GrantCommand | RevokeCommand,
    timeoutMs: number,
    account?: AccountId,
  ): Promise<CommandResult>;
  /** Answers the whole time that each lease has again, 0 where there is none. Errors: likewise. */
  renewLeases(leases: readonly LeaseId[], options: RenewalOptions): Promise<readonly number[]>;
  /** Errors: those of a read. */
  lease(
    lease: LeaseId,
    options: ReadOptions & LeaseDetail,
  ): Promise<ReadContext & { readonly lease: LeaseStatus | null }>;
  leases(
    range: LeaseRange,
    options: ReadOptions,
  ): Promise<ReadContext & { readonly leases: readonly LeaseStatus[]; readonly more: boolean }>;
  /** Forgets what only reads before `revision` can see. Errors: those of `transact`. */
  compactHistory(
    revision: Revision,
    timeoutMs: number,
    account?: AccountId,
  ): Promise<CommandResult>;
  /**
   * This node's committed entries `from…`, at most `limit`; null for the first there is. Errors:
   * `compacted`.
   */
  log(from: LogIndex | null, limit: number): LogPage;
  /** Within 1 s, whatever is down, and within `timeoutMs` if that is less. */
  status(timeoutMs: number): Promise<ClusterStatus>;
  /**
   * Has this node take a snapshot now, and answers with the newest one: the present one where
   * nothing was applied since. Errors: `RequestError` `timeout`, `out_of_space`, `shutting_down`.
   */
  takeSnapshot(timeoutMs: number): Promise<SnapshotInfo>;
  /** Everything that was acknowledged before the request is in it. Errors: `RequestError`. */
  backup(timeoutMs: number): Promise<Backup>;
  /** Within 1 s, whatever is down, and within `timeoutMs` if that is less. */
  members(timeoutMs: number): Promise<Members>;
  /**
   * Has who takes part changed, by whichever node leads; done when that is committed. Errors:
   * `RequestError` `membership_conflict`, `not_found`, and those of a write. The leader checks the
   * rights of `account`, as it does for a transfer.
   */
  changeMembers(
    change: MembershipChange,
    timeoutMs: number,
    account?: AccountId,
  ): Promise<ChangeAnswer>;
  /**
   * Waits, as far as this node's log shows, until a node that was added is what it is to become: a
   * voter, or a learner that has been met. False when the time is up before.
   */
  memberSettled(id: NodeId, timeoutMs: number): Promise<boolean>;
  /**
   * Has leadership transferred to `to`, or to the best voter; answers who leads then. Errors:
   * `RequestError` `membership_conflict`, `not_found`, `no_leader`, `timeout`.
   */
  transferLeadership(to: NodeId | null, timeoutMs: number, account?: AccountId): Promise<NodeId>;
  /** The upper bound for a round trip between nodes; internal timeouts scale with it. */
  readonly electionTimeoutMs: number;
  /** Whether this node kept up with the last leader that it heard. False after a start. */
  readonly isCaughtUp: boolean;
  /** null when the node has caught up and has a leader, short elections aside; else the reason. */
  unreadiness(): string | null;
  metrics(): readonly Metric[];
  /** `host:port` of every member's API as announced, for Origin and Host checks. */
  announcedApiAddresses(): readonly Address[];
  /** True once the node means to stop: it serves on, but clients had better go elsewhere. */
  readonly leaving: boolean;
  /** True once it takes nothing new. */
  readonly stopping: boolean;
}

export interface ExecutingNode extends NodeHandle {
  /** Executes any request. It never throws: `done` receives the response or the error. */
  execute<Kind extends RequestKind>(
    request: RequestOf<Kind>,
    context: RequestContext,
    done: Done<ResponseOf<Kind>>,
  ): void;
  /** Waits for capacity for a write, before its body is read. Call the result when it has ended. */
  admit(bodyBytes: number, timeoutMs: number, done: Done<() => void>): void;
  openWatch(request: WatchRequest, timeoutMs: number, sink: WatchSink, done: Done<Watch>): void;
}
