/** The typed client of a Balsa cluster. */
export type { Account, Accounts, MadeAccount, NewAccount, Rights } from "./accounts";
export type {
  Backup,
  CompactAnswer,
  DeleteAnswer,
  HistoryPage,
  KeyChange,
  KeyValue,
  ListedKey,
  ListPage,
  LogItem,
  LogPage,
  MemberAnswer,
  MembersAnswer,
  NodeStatus,
  RemovedAnswer,
  SetAnswer,
  SnapshotAnswer,
  Staleness,
  StaleRead,
  StatusAnswer,
  TransferAnswer,
} from "./answers";
export type { CallOptions } from "./call";
export { type Client, createClient } from "./client";
export { parseEndpoint } from "./endpoints";
export {
  BalsaError,
  ClientError,
  type ClientErrorCode,
  type ClientErrorFacts,
  isClientError,
} from "./errors";
export type { Followed, FollowOptions } from "./follow";
export type { TransitionsOptions } from "./inspection";
export type {
  ChartAnswer,
  InspectAnswer,
  LiveAnswer,
  Transition,
  TransitionsAnswer,
  WhyAnswer,
} from "./inspection-answers";
export type { Lease } from "./lease";
export type { LeaseAnswer, LeasePage, LeaseStatus, Leases } from "./leases";
export type { Leader, LockOptions, Work } from "./locks";
export type { AddMemberOptions } from "./members";
export type {
  ClientOptions,
  HistoryOptions,
  ListOptions,
  LogOptions,
  ReadOptions,
  SchemaOption,
  WriteOptions,
} from "./options";
export type { Registration } from "./registration";
export type { SchemaIssue, StandardSchema } from "./schema";
export type { Fetch, Surroundings } from "./surroundings";
export type { Compared, Condition, Operation, OperationAnswer, Txn, TxnAnswer } from "./txn";
export { JsonText, type JsonValue, type NewValue, type Storable, type StoredValue } from "./values";
export type { WatchedChange, WatchedRevision, WatchOptions } from "./watch";
