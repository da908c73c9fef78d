/**
 * What a command may do while space is short. Each command has one effect, from the `space` column
 * in `request-kinds.ts`. Full disks, the memory quota and the alarms all decide by that effect.
 */

import { isRenewal } from "./job-operations";
import type { Txn } from "./txn";
import { summarize } from "./txn-summary";

export type SpaceEffect =
  "stores" | "rewrites" | "deletes" | "opensSession" | "maintains" | "changesAccess";

export interface SpaceRules {
  /** Whether it may use a disk's reserve. */
  readonly onFullDisk: boolean;
  /** Which share of the memory quota applies to it; see `actors/writes/quota-policy.ts`. */
  readonly quota: "data" | "session" | "delete" | "exempt";
  /** Alarms are checked when an entry is applied, so these two change only with a new level. */
  readonly underNoSpaceAlarm: boolean;
  readonly underCorruptAlarm: boolean;
}

const ALWAYS_ALLOWED = {
  onFullDisk: true,
  underNoSpaceAlarm: true,
  underCorruptAlarm: true,
} as const;

export const SPACE_RULES: { readonly [Effect in SpaceEffect]: SpaceRules } = {
  /** Adds or overwrites. An overwrite needs disk space, but its memory is freed by compaction. */
  stores: { onFullDisk: false, quota: "data", underNoSpaceAlarm: false, underCorruptAlarm: false },
  /** A retry needs this to take a lock. It carries no value, and succeeds once for each key. */
  rewrites: { onFullDisk: true, quota: "data", underNoSpaceAlarm: false, underCorruptAlarm: false },
  deletes: { ...ALWAYS_ALLOWED, quota: "delete", underCorruptAlarm: false },
  /** Deletes in a session retain less than deletes with ordinary idempotency keys. */
  opensSession: { ...ALWAYS_ALLOWED, quota: "session" },
  /** Renewals, expiry and compaction continue, because locks and the quota depend on them. */
  maintains: { ...ALWAYS_ALLOWED, quota: "delete" },
  /** Revoking a leaked secret can require adding an account first, so every change is allowed. */
  changesAccess: { ...ALWAYS_ALLOWED, quota: "exempt" },
};

export function spaceEffectOfTxn(txn: Txn): SpaceEffect {
  if (summarize(txn).onlyDeletes) return "deletes";
  if (isClaimRenewal(txn)) return "maintains";
  return isFirstRewrite(txn) ? "rewrites" : "stores";
}

function isClaimRenewal({ failure, success }: Txn): boolean {
  const [claim] = success;
  return claim?.op === "claimJobs" && success.length + failure.length === 1 && isRenewal(claim);
}

/** Whether the transaction only raises the version of one key from 1 to 2. */
function isFirstRewrite({ compares, failure, success }: Txn): boolean {
  const [put] = success;
  if (put?.op !== "put" || success.length + failure.length > 1) return false;
  if (put.value !== null || put.lease !== null || put.ttl !== undefined) return false;
  return compares.some(
    ({ end, key, operand, relation, target }) =>
      key === put.key &&
      end === null &&
      target === "version" &&
      relation === "equal" &&
      operand === 1,
  );
}
