/** The reasons why a change of accounts or roles is refused. */
import { RequestError, type RequestErrorCode } from "./errors";

const CODES = {
  accountExists: "access_conflict",
  accountNotFound: "not_found",
  roleExists: "access_conflict",
  roleNotFound: "not_found",
  roleNotGranted: "not_found",
  permissionNotGranted: "not_found",
  invalidPermission: "invalid_request",
  notAPassword: "access_conflict",
  noAdministrator: "access_conflict",
  alreadyEnabled: "access_conflict",
} as const satisfies Record<string, RequestErrorCode>;

export type AccessErrorReason = keyof typeof CODES;

/** Keeps the reason, because etcd's API has a separate error for each. */
export class AccessError extends RequestError {
  constructor(
    readonly reason: AccessErrorReason,
    detail: string,
  ) {
    super(CODES[reason], { detail, outcome: "not_applied", retryable: false });
  }
}
