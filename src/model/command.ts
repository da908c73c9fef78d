/** The commands that change the replicated state, and their results. */
import type { Access } from "./account";
import type { OperationResult, Txn, TxnRefusal } from "./txn";
import type { ClusterId, LeaseId, LogIndex, Revision, Term } from "./types";

/** Replaces all accounts, unless another change came between. */
export interface AccessCommand {
  readonly op: "access";
  readonly idempotencyKey: string | null;
  /** The entry of the accounts that this change was made of. */
  readonly basis: LogIndex;
  readonly access: Access;
}

/** Every write of keys. All of its changes have one revision. */
export interface TxnCommand extends Txn {
  readonly op: "txn";
  /** 1 to 128 bytes. A retry with the same key gets the first result. */
  readonly idempotencyKey: string | null;
}
/** Forgets what only reads before `revision` can see. */
export interface CompactCommand {
  readonly op: "compact";
  readonly idempotencyKey: string | null;
  readonly revision: number;
}
/** Grants a lease: keys attached to it are deleted when it ends. */
export interface GrantCommand {
  readonly op: "grant";
  readonly idempotencyKey: string | null;
  /** `NO_LEASE` for a number that is free. */
  readonly lease: LeaseId;
  readonly ttlMs: number;
}
/** Gives leases their whole time again. */
export interface RenewCommand {
  readonly op: "renew";
  readonly idempotencyKey: null;
  readonly leases: readonly LeaseId[];
}
/** Ends leases, and deletes their keys. */
export interface RevokeCommand {
  readonly op: "revoke";
  readonly idempotencyKey: null;
  readonly leases: readonly LeaseId[];
  /** Only those whose time is up, because a renewal may have come first. */
  readonly isExpiry: boolean;
}
/** Allows the commands of a level: a leader's own, once every member can apply them. */
export interface LevelCommand {
  readonly op: "raiseLevel";
  readonly idempotencyKey: null;
  readonly level: number;
}
/** Gives a restored cluster its own id and revisions. The first leader proposes it. */
export interface FinishRestoreCommand {
  readonly op: "finishRestore";
  readonly idempotencyKey: null;
  readonly clusterId: ClusterId;
  readonly revision: Revision;
}
/** What changes the state, as it is carried opaque through log and wire. */
export type Command =
  | TxnCommand
  | CompactCommand
  | LevelCommand
  | FinishRestoreCommand
  | GrantCommand
  | RenewCommand
  | RevokeCommand
  | AccessCommand;

/** Where an effective or replayed command was decided; the same for every replay of it. */
export interface Decision {
  readonly revision: Revision;
  readonly term: Term;
  readonly index: LogIndex;
}
/** Whether the conditions of a transaction held, and those of the nested ones that ran. */
export interface TxnBranch {
  readonly succeeded: boolean;
  readonly nested: readonly TxnBranch[];
}

/** The result of any write of keys. For a single key, `succeeded` means its condition held. */
export interface TxnResult extends Decision, TxnBranch {
  readonly kind: "txn";
  /** The number of keys that were set or deleted. */
  readonly changes: number;
  /** Empty for a single key. null if they are too large, compacted, or not applied here yet. */
  readonly results: readonly OperationResult[] | null;
  /** The size of the keys and values in `results`. */
  readonly resultsBytes: number;
  /** The revision of a single key whose condition failed, if it is known; 0 for an absent key. */
  readonly modRevision: Revision | undefined;
}

/** The result of a command that was not carried out. */
export type Rejection = Extract<CommandResult, { kind: "refused" | "idempotencyMismatch" }>;

/**
 * The result of applying a command, as it is cached and sent between nodes. It is the same on every
 * node. `set`, `deleted`, `preconditionFailed` and `txn` reach callers as a `TxnResult`.
 */
export type CommandResult =
  | ({ readonly kind: "set" } & Decision)
  | ({ readonly kind: "deleted"; readonly deleted: boolean } & Decision)
  | ({ readonly kind: "preconditionFailed"; readonly modRevision: Revision } & Decision)
  | ({ readonly kind: "idempotencyMismatch" } & Decision)
  /** `path`: for each transaction, the outermost first, "1" where its conditions held, else "0". */
  | ({ readonly kind: "txn"; readonly path: string; readonly changes: number } & Decision)
  | ({ readonly kind: "refused"; readonly reason: TxnRefusal } & Decision)
  | ({ readonly kind: "compacted"; readonly compactedRevision: Revision } & Decision)
  | ({ readonly kind: "levelRaised"; readonly level: number } & Decision)
  | ({ readonly kind: "granted"; readonly lease: LeaseId } & Decision)
  /** Of each lease its whole time, 0 where there is none. Units: ms. */
  | ({ readonly kind: "renewed"; readonly ttlsMs: readonly number[] } & Decision)
  /** How many keys were deleted. */
  | ({ readonly kind: "revoked"; readonly changes: number } & Decision)
  | ({ readonly kind: "accessChanged" } & Decision);
