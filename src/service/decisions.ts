/** What became of a command: the expected result, or the error that a refusal stands for. */
import { AssertionError } from "../base/assert";
import type { CommandResult, Rejection } from "../model/command";
import {
  compacted,
  forbidden,
  invalidRequest,
  overloaded,
  type RequestError,
  refused,
} from "../model/errors";
import type { TxnRefusal } from "../model/txn";
import type { Revision } from "../model/types";

export type ResultOf<Kind extends CommandResult["kind"]> = Extract<CommandResult, { kind: Kind }>;

/**
 * The result, which is of one of these `kinds` unless the command was refused. **Errors**:
 * `precondition_failed`, `idempotency_mismatch`, and those of `refusalOf`.
 */
export function decidedAs<Kind extends CommandResult["kind"]>(
  kinds: readonly Kind[],
  result: CommandResult,
): ResultOf<Kind> {
  if (isOf(kinds, result)) return result;
  if (result.kind === "preconditionFailed") throw preconditionFailed(result.modRevision);
  if (result.kind === "refused" || result.kind === "idempotencyMismatch") throw errorOf(result);
  throw new AssertionError(`a command has the unexpected result ${result.kind}`);
}

/** The error for a command that the log did not carry out. */
export function errorOf(rejection: Rejection): RequestError {
  if (rejection.kind === "refused") return refusalOf(rejection.reason);
  const detail = "this Idempotency-Key was used before, for a request that said something else";
  return refused("idempotency_mismatch", detail);
}

function isOf<Kind extends CommandResult["kind"]>(
  kinds: readonly Kind[],
  result: CommandResult,
): result is ResultOf<Kind> {
  const expected: readonly string[] = kinds;
  return expected.includes(result.kind);
}

/** `modRevision` is 0 for an absent key, and absent where it is not known any more. */
export function preconditionFailed(modRevision?: Revision): RequestError {
  const state = modRevision === 0 ? "the key is absent" : `the key is at revision ${modRevision}`;
  return modRevision === undefined
    ? refused("precondition_failed", "the condition does not hold")
    : refused("precondition_failed", `the condition does not hold: ${state}`, {
        currentRevision: modRevision,
      });
}

function refusalOf(reason: TxnRefusal): RequestError {
  switch (reason) {
    case "tooManyKeys":
      return refused(
        "too_large",
        "its deletes or its conditions on prefixes cover too many keys: name longer prefixes",
      );
    case "compacted":
      return compacted("the revision is compacted");
    case "futureRevision":
      return invalidRequest("there is no such revision yet");
    case "leaseNotFound":
      return refused("lease_not_found", "there is no such lease; it may have ended");
    case "leaseExists":
      return refused("precondition_failed", "there is a lease with this number already");
    case "leaseIsFull":
      return refused("too_large", "the lease has as many keys as one may have");
    case "tooManyLeases":
      return overloaded("the cluster has as many leases as it takes");
    case "forbidden":
      return forbidden();
    case "accessChanged":
      return refused("access_conflict", "another change of the accounts came between");
    case "keyNotFound":
      return refused("key_not_found", "an operation keeps the value or lease of an absent key");
  }
}
