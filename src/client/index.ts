/** The typed client of a Balsa cluster. */
export type { Accounts, NewAccount, RoleRights } from "./accounts";
export type { CallOptions } from "./call";
export { type Client, createClient } from "./client";
export type { ConflictOptions } from "./conflicts";
export type { ElectOptions } from "./election";
export { parseEndpoint } from "./endpoints";
export type { SchemaIssue } from "./errors";
export {
  BalsaError,
  ClientError,
  type ClientErrorCode,
  type ClientErrorFacts,
  isClientError,
} from "./errors";
export type { ClientEvent, EventOptions } from "./events";
export type { Followed, FollowOptions } from "./follow";
export type { TransitionsOptions } from "./inspection";
export type { Lease } from "./lease";
export type { Leases } from "./leases";
export type { LockOptions, Work } from "./locks";
export type { AddMemberOptions } from "./members";
export type { Mirror, MirrorChange, MirrorListener, MirrorOptions } from "./mirror";
export type { Namespace } from "./namespace";
export type {
  ClientOptions,
  HistoryOptions,
  IncrementOptions,
  ListOptions,
  LogOptions,
  RangeOptions,
  ReadOptions,
  SchemaOption,
  SetOptions,
  WriteOptions,
} from "./options";
export type {
  AddOptions,
  AddResult,
  Job,
  JobHandler,
  JobOptions,
  WorkerOptions,
} from "./queue/options";
export type { DeadLetter, DeadLetters, Queue, QueueCounts } from "./queue/queue";
export type { TransactionQueue } from "./queue/transaction-queue";
export type { QueueWorker } from "./queue/worker";
export type { Registration } from "./registration";
export type {
  Account,
  ChartAnswer,
  CompactAnswer,
  DeleteAnswer,
  HistoryPage,
  InspectAnswer,
  KeyChange,
  KeyValue,
  Leader,
  LeaseAnswer,
  LeasePage,
  LeaseStatus,
  ListedKey,
  LiveAnswer,
  LockQueue,
  LogItem,
  LogPage,
  MadeAccount,
  MemberAnswer,
  MembersAnswer,
  NodeStatus,
  OperationAnswer,
  OwnAccess,
  Permission,
  RemovedAnswer,
  Role,
  SetAnswer,
  SnapshotAnswer,
  StatusAnswer,
  TransferAnswer,
  Transition,
  TransitionsAnswer,
  TxnAnswer,
  UpgradeAnswer,
  WatchedChange,
  WhyAnswer,
} from "./responses";
export type {
  Backup,
  DeletedPrefix,
  ListPage,
  Rights,
  Staleness,
  StaleRead,
  WatchedRevision,
} from "./results";
export type { ClientRuntime, Fetch, Surroundings } from "./runtime";
export type { StandardSchema } from "./schema";
export type { Transaction } from "./transaction";
export type { TtlOptions } from "./ttl";
export type { Compared, Condition, Operation, Txn } from "./txn";
export { JsonText, type JsonValue, type NewValue, type Storable, type StoredValue } from "./values";
export type { WatchOptions } from "./watch";
