/** Says when the last scheduled backup was stored, or that none are scheduled. */

import { duration } from "../../actors/runtime/status-messages";
import type { HealthCheck, HealthInputs } from "./evidence";

const UNKNOWN = {
  unscheduled: "no backups are scheduled on this node: give every node --backup-to",
  none: "backups are scheduled, but no stored one has been found yet",
  not_leader: "backups are scheduled; only the leader knows when the last one was stored",
} as const;

/** The check always passes, because the topic `backups` reports what is wrong. */
export function explainLastBackup({ diagnostics }: HealthInputs): readonly HealthCheck[] {
  const { wallMs } = diagnostics;
  const lastBackup = diagnostics.lastBackup ?? "unscheduled";
  const fact = { about: "backups/last", ok: true };
  if (typeof lastBackup === "string") {
    return [{ ...fact, says: UNKNOWN[lastBackup], numbers: { stored_ms: null, revision: null } }];
  }
  const { isCurrent, revision, wallMs: storedMs } = lastBackup;
  const time = new Date(storedMs).toISOString().replace(/\.\d+/, "");
  const says =
    `the last backup was stored ${duration(Math.max(0, wallMs - storedMs))} ago (${time}), ` +
    `at revision ${revision}${isCurrent ? "; nothing has changed since" : ""}`;
  return [{ ...fact, says, numbers: { stored_ms: storedMs, revision } }];
}
