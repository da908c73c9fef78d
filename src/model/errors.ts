/**
 * Operating errors, which can occur in a correct program. Each has a code, structured details and
 * an indication of whether a retry is safe. `api/rest/http/problem.ts` maps them to responses.
 */
import type { Key, Revision } from "./types";

export const OUTCOMES = ["applied", "not_applied", "unknown"] as const;
/** Whether a write was applied. It is `unknown` unless that is certain, and null for reads. */
export type Outcome = (typeof OUTCOMES)[number] | null;

/** All request error codes. The schemas, the codec and the client derive theirs from this list. */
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
  "not_an_integer",
  "integer_overflow",
  "too_large",
  "unsupported_encoding",
  "idempotency_mismatch",
  "session_expired",
  "out_of_order",
  "membership_conflict",
  "access_conflict",
  "overloaded",
  "no_leader",
  "shutting_down",
  "outcome_unknown",
  "timeout",
  "out_of_space",
  "corrupt_alarm",
  "internal",
] as const;
export type RequestErrorCode = (typeof REQUEST_ERROR_CODES)[number];

export interface RequestErrorFacts {
  /** A one-sentence description of the error. */
  readonly detail: string;
  readonly outcome: Outcome;
  /** Whether the same request can safely be retried. */
  readonly retryable: boolean;
  /** With `precondition_failed`: the key's current revision, or 0 if it does not exist. */
  readonly currentRevision?: Revision;
  /** With `compacted`, if the request named a revision: the oldest retained revision. */
  readonly compactedRevision?: Revision;
  /** With `lock_held`: the holder's key and fencing token. */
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

/** A failed request. It is sent between nodes as its code and facts. */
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
/** The request is invalid. `detail` names the invalid part. */
export const invalidRequest = (detail: string) => refused("invalid_request", detail);
/** Marks an error as `not_applied`, for a write that failed before it was proposed. */
export const asNotApplied = ({ code, facts }: RequestError): RequestError =>
  new RequestError(code, { ...facts, outcome: "not_applied" });
export const noLeader = (detail: string, outcome: Outcome = "not_applied") =>
  new RequestError("no_leader", { detail, outcome, retryable: true });
export const shuttingDown = (outcome: Outcome = "not_applied") =>
  new RequestError("shutting_down", {
    detail: "this node is shutting down; use another node",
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
/** The message does not mention keys, because that could reveal whether they exist. */
export const forbidden = (who = "the caller") =>
  refused("forbidden", `${who} does not have permission to do this`);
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

/** The node cannot start. It prints one line with the cause and the fix, and exits with code 2. */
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
  /** The byte offset in `file`. */
  readonly offset?: number;
  /** What the operator should do now. */
  readonly nextStep: string;
  readonly cause?: unknown;
}

/**
 * A fault after which the node could return wrong data. It prints one line and exits with code 1.
 */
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

/** Whether a read failed because this node could not confirm that its state is current. */
export const isCutOff = (error: unknown): error is RequestError =>
  error instanceof RequestError && (error.code === "no_leader" || error.code === "timeout");

/** The result of a write contradicts its command or this node's state. */
export const resultMismatch = (): RequestError =>
  outcomeUnknown(
    "the leader's result does not match this node's state; retry with the same idempotency key",
  );
