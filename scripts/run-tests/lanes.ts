/** Decides which test files may run beside another one. A file that is not listed here may. */
import type { Step } from "./step";

/** These bound a latency or forbid an election, so a busy neighbor could fail them. */
export const RUN_ALONE: readonly string[] = [
  "etcd/watch-survival",
  "faults/batch-streams",
  "faults/bursts",
  "faults/call-flood",
  "faults/client-recovery",
  "faults/expiring-keys",
  "faults/failover-time",
  "faults/fleet",
  "faults/foreign-traffic",
  "faults/full-disk",
  "faults/graceful-stop",
  "faults/incident-reports",
  "faults/large-restart",
  "faults/large-transactions",
  "faults/leader-priority",
  "faults/lease-grace",
  "faults/lock-command",
  "faults/locks",
  "faults/lost-quorum",
  "faults/members-catch-up",
  "faults/members-replaced",
  "faults/members-under-load",
  "faults/revoked-rights",
  "faults/secure-fleet",
  "faults/snapshot-install",
  "faults/snapshot-latency",
  "faults/snapshot-on-request",
  "faults/stalled-disk",
  "page/large-store",
].map((name) => `test/cluster/${name}.test.ts`);

/** The prefixes of files that must not overlap with each other. */
export const RUN_IN_FIRST_LANE: readonly string[] = [
  // These rebuild `dist`.
  "test/cluster/install/",
  "test/cluster/faults/watches.test.ts",
  // These use fixed ports. Those of etcd's tests are in the first lane's range.
  "test/cluster/etcd/python-clients.test.ts",
  "test/cluster/etcd/suite/",
];

/** Returns the lanes in which a test file may run, or undefined if it must run alone. */
export function lanesOf(path: string): Step["lanes"] {
  if (RUN_ALONE.includes(path)) return undefined;
  return RUN_IN_FIRST_LANE.some((prefix) => path.startsWith(prefix)) ? [1] : [1, 2];
}
