/**
 * Operating errors: things that happen to a correct program. Each is typed, carries its facts and
 * says whether a retry is safe. Only `api/http/problem.ts` knows what HTTP makes of them.
 */
import type { Key, Revision } from "./types";

export const OUTCOMES = ["applied", "not_applied", "unknown"] as const;
/** What became of a write: an answer is one of these, never a guess. null for reads. */
export type Outcome = (typeof OUTCOMES)[number] | null;

/** Every way in which a request can fail. Schemas, codec and client take the list from here. */
export const REQUEST_ERROR_CODES = [
  "invalid_request",
  "forbidden_origin",
  "unauthenticated",
  "forbidden",
  "key_not_found",
  "not_found",
  "lease_not_found",
  "lock_held",
  "method_not_allowed",
  "compacted",
  "not_enabled",
  "precondition_failed",
  "too_large",
  "unsupported_encoding",
  "idempotency_mismatch",
  "membership_conflict",
  "access_conflict",
  "overloaded",
  "no_leader",
  "shutting_down",
  "outcome_unknown",
  "timeout",
  "out_of_space",
  "internal",
] as const;
export type RequestErrorCode = (typeof REQUEST_ERROR_CODES)[number];

export interface RequestErrorFacts {
  /** What happened and to what, in one sentence. */
  readonly detail: string;
  readonly outcome: Outcome;
  /** Whether the same request may simply be sent again, now or a little later. */
  readonly retryable: boolean;
  /** With `precondition_failed`: the key's present revision, 0 where absent. */
  readonly currentRevision?: Revision;
  /** With `compacted`, where a revision was asked for: the oldest that is kept. */
  readonly compactedRevision?: Revision;
  /** With `lock_held`: the holder's key and token. */
  readonly holder?: Key;
  readonly token?: Revision;
  /** With `too_large`, in bytes. */
  readonly limit?: number;
  readonly actual?: number;
  /** With `method_not_allowed`. */
  readonly allow?: string;
  /** With `overloaded`, in whole seconds. */
  readonly retryAfterSeconds?: number;
}

/** A request that cannot be answered as asked. Travels between nodes by its code and facts. */
export class RequestError extends Error {
  override readonly name = "RequestError";
  constructor(
    readonly code: RequestErrorCode,
    readonly facts: RequestErrorFacts,
  ) {
    super(facts.detail);
  }
}

/** Nothing was applied, and the same request would fail again. */
export const refused = (
  code: RequestErrorCode,
  detail: string,
  facts: Partial<RequestErrorFacts> = {},
) => new RequestError(code, { detail, outcome: "not_applied", retryable: false, ...facts });
/** The request is not understood; `detail` names the part. */
export const invalidRequest = (detail: string) => refused("invalid_request", detail);
/** The same for a write that has not got as far as to be proposed. */
export const beforeWrite = ({ code, facts }: RequestError): RequestError =>
  new RequestError(code, { ...facts, outcome: "not_applied" });
export const noLeader = (detail: string, outcome: Outcome = "not_applied") =>
  new RequestError("no_leader", { detail, outcome, retryable: true });
export const shuttingDown = (outcome: Outcome = "not_applied") =>
  new RequestError("shutting_down", {
    detail: "this node is shutting down; ask another",
    outcome,
    retryable: true,
  });
export const outcomeUnknown = (detail: string) =>
  new RequestError("outcome_unknown", { detail, outcome: "unknown", retryable: false });
export const timedOut = (detail: string, outcome: Outcome) =>
  new RequestError("timeout", { detail, outcome, retryable: outcome !== "unknown" });
export const overloaded = (detail: string, outcome: Outcome = "not_applied") =>
  new RequestError("overloaded", {
    detail,
    outcome,
    retryable: true,
    retryAfterSeconds: 1,
  });
export const unauthenticated = (detail = "sign in with a valid token") =>
  refused("unauthenticated", detail);
/** Says nothing of the keys: whether there are any is not for everybody. */
export const forbidden = (who = "the caller") =>
  refused("forbidden", `${who} has no right to do this`);
export const outOfSpace = (detail: string) => refused("out_of_space", detail);
export const membershipConflict = (detail: string, retryable = false) =>
  refused("membership_conflict", detail, { retryable });
export const notFound = (detail: string) => refused("not_found", detail);
export const compacted = (detail: string, compactedRevision?: Revision) =>
  refused("compacted", detail, {
    outcome: null,
    ...(compactedRevision === undefined ? {} : { compactedRevision }),
  });
export const invalidRevision = (revision: Revision, current: Revision) =>
  refused("invalid_request", `there is no revision ${revision} yet; the newest is ${current}`, {
    outcome: null,
  });
export const notEnabled = (detail: string) => refused("not_enabled", detail, { retryable: true });

export type StartupErrorCode =
  | "bad_flag"
  | "data_unreadable"
  | "data_locked"
  | "disk_full"
  | "wrong_node"
  | "wrong_cluster"
  | "wiped"
  | "copied"
  | "port_in_use";

/** The node cannot start as asked: one line saying what and how to mend it, exit code 2. */
export class StartupError extends Error {
  override readonly name = "StartupError";
  constructor(
    readonly code: StartupErrorCode,
    message: string,
  ) {
    super(message);
  }
}

export type FatalErrorCode =
  | "fsync_failed"
  | "write_failed"
  | "log_corrupted"
  | "hard_state_corrupted"
  | "snapshot_corrupted"
  | "state_diverged"
  | "memory_corrupted"
  | "identity_corrupted"
  | "machine_failed";

export interface FatalErrorFacts {
  readonly file?: string;
  /** Bytes from the start of `file`. */
  readonly offset?: number;
  /** What the operator should do now. */
  readonly nextStep: string;
  readonly cause?: unknown;
}

/** A fault that must stop the node: better silent than wrong. One line, exit code 1. */
export class FatalError extends Error {
  override readonly name = "FatalError";
  constructor(
    readonly code: FatalErrorCode,
    message: string,
    readonly facts: FatalErrorFacts,
  ) {
    super(message, { cause: facts.cause });
  }
}
