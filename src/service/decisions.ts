/** Turns the result of a command that the log did not carry out into an error. */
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

type ResultOf<Kind extends CommandResult["kind"]> = Extract<CommandResult, { kind: Kind }>;

/** Returns the result if it has the expected kind, and throws if the command was rejected. */
export function decidedAs<Kind extends CommandResult["kind"]>(
  kind: Kind,
  result: CommandResult,
): ResultOf<Kind> {
  if (isOf(kind, result)) return result;
  if (result.kind === "refused" || result.kind === "idempotencyMismatch") throw errorOf(result);
  throw new AssertionError(`a command has the unexpected result ${result.kind}`);
}

/** The error for a command that the log did not carry out. */
export function errorOf(rejection: Rejection): RequestError {
  if (rejection.kind === "refused") return refusalOf(rejection.reason);
  const detail = "this Idempotency-Key was used before, for a request that said something else";
  return refused("idempotency_mismatch", detail);
}

const isOf = <Kind extends CommandResult["kind"]>(
  kind: Kind,
  result: CommandResult,
): result is ResultOf<Kind> => result.kind === kind;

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
