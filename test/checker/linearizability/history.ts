import type { Condition } from "../../../src/simulation/cluster/write-call";
/** A record of client requests and responses, which is the input of the linearizability checker. */

/** A client request. Give each write a unique value, so that reads identify it. */
export type Call =
  | { readonly kind: "get" }
  | { readonly kind: "set"; readonly value: string; readonly condition: Condition | null }
  | { readonly kind: "delete"; readonly condition: Condition | null };

/**
 * A response. `modRevision` is the key's revision, or 0 if the key is absent. `revision` is the
 * store's revision. Either is null if the response did not include it.
 */
export type Answer =
  | {
      readonly kind: "value";
      readonly value: string;
      readonly modRevision: number | null;
      readonly revision?: number;
    }
  | { readonly kind: "absent"; readonly revision?: number }
  | { readonly kind: "set"; readonly revision: number | null }
  | { readonly kind: "deleted"; readonly deleted: boolean; readonly revision: number | null }
  | {
      readonly kind: "preconditionFailed";
      readonly modRevision: number | null;
      readonly revision: number | null;
    };

/**
 * An `ok` operation has a response. A `failed` one definitely had no effect. An `unknown` one may
 * take effect at any time after its invocation, or never.
 */
export type OperationOutcome =
  | { readonly kind: "ok"; readonly answer: Answer }
  | { readonly kind: "failed" }
  | { readonly kind: "unknown" };

/** The writes of one branch take effect together, or none of them does. */
export interface TxnPart {
  readonly id: number;
  readonly branch: number;
}

/** One request on one key. All times in a history come from one clock, in any unit. */
export interface Operation {
  /** Unique in its history. */
  readonly id: number;
  readonly client: string;
  readonly key: string;
  readonly call: Call;
  readonly invokedAt: number;
  /** Invariant: `invokedAt <= returnedAt`; Infinity exactly when the outcome is unknown. */
  readonly returnedAt: number;
  readonly outcome: OperationOutcome;
  /** Set if the operation is part of a transaction, whose writes share one revision. */
  readonly txn?: TxnPart;
}

/** A request in flight. Settle it at most once. If it is never settled, its outcome is unknown. */
export interface PendingOperation {
  succeed(answer: Answer, returnedAt: number): void;
  /** Records that the operation definitely had no effect. */
  fail(returnedAt: number): void;
}

/** Records a history while clients run. */
export class HistoryRecorder {
  readonly #operations: Operation[] = [];

  /** All operations in invocation order. */
  get operations(): readonly Operation[] {
    return this.#operations;
  }

  begin(invocation: Omit<Operation, "id" | "outcome" | "returnedAt">): PendingOperation {
    const id = this.#operations.length;
    const settle = (outcome: OperationOutcome, returnedAt: number): void => {
      this.#operations[id] = { id, ...invocation, outcome, returnedAt };
    };
    settle({ kind: "unknown" }, Number.POSITIVE_INFINITY);
    return {
      succeed: (answer, returnedAt) => settle({ kind: "ok", answer }, returnedAt),
      fail: (returnedAt) => settle({ kind: "failed" }, returnedAt),
    };
  }
}

/** Returns the revision of an acknowledged mutation, or null if it is unknown or had no effect. */
export function mutationRevision({ outcome }: Operation): number | null {
  if (outcome.kind !== "ok") return null;
  const { answer } = outcome;
  if (answer.kind === "set") return answer.revision;
  return answer.kind === "deleted" && answer.deleted ? answer.revision : null;
}

/** Returns the key's revision after this operation, if the response reports it. */
export function reportedKeyRevision(operation: Operation): number | null {
  const { outcome } = operation;
  const isSeen = outcome.kind === "ok" && "modRevision" in outcome.answer;
  // An absent key has no revision, although some responses report 0.
  return isSeen ? outcome.answer.modRevision || null : mutationRevision(operation);
}

/** Formats an operation as one readable line. */
export function describeOperation(operation: Operation): string {
  const { client, call, invokedAt, returnedAt, outcome } = operation;
  const span = `[${invokedAt}, ${Number.isFinite(returnedAt) ? returnedAt : "…"}]`;
  return `${span} ${client}: ${describeCall(call)} → ${describeOutcome(outcome)}`;
}

function describeCall(call: Call): string {
  if (call.kind === "get") return "get";
  const action = call.kind === "set" ? `set ${call.value}` : "delete";
  if (call.condition === null) return action;
  return call.condition.kind === "keyIsAbsent"
    ? `${action} if absent`
    : `${action} if at revision ${call.condition.revision}`;
}

function describeOutcome(outcome: OperationOutcome): string {
  if (outcome.kind !== "ok") return outcome.kind;
  const { answer } = outcome;
  switch (answer.kind) {
    case "value":
      return `${answer.value} of revision ${answer.modRevision ?? "?"}`;
    case "absent":
      return "absent";
    case "set":
      return `done at revision ${answer.revision ?? "?"}`;
    case "deleted":
      return `${answer.deleted ? "deleted" : "was absent"} at revision ${answer.revision ?? "?"}`;
    case "preconditionFailed":
      return `precondition failed, the key is at revision ${answer.modRevision ?? "?"}`;
  }
}
