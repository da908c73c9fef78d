/** What can cause an incident. */
import type { Moment, Period } from "./moments";

export type FaultKind =
  /** The process ended without a record of its exit. */
  | "killed"
  | "shutdown"
  /** The node stopped itself after an error. */
  | "failed"
  /** The process exited, and no journal of its own covers that time. */
  | "exited"
  /** The node stopped responding, and its journal is not available. */
  | "silent"
  | "frozen"
  | "cut_off"
  | "refused"
  | "slow_disk"
  | "disk_full"
  | "quota_full"
  | "alarm"
  | "overload"
  | "unstable"
  | "disk_replaced"
  /** A node replaced itself, because its data was damaged or outdated. */
  | "damaged"
  | "membership"
  | "recovered"
  | "restored"
  | "certificate_expired"
  | "transfer"
  /** The records do not show whether a leader kept working. */
  | "gap"
  /** The records show an election or an outage, but no single cause. */
  | "unexplained";

export interface Fault extends Period {
  readonly kind: FaultKind;
  readonly nodes: readonly number[];
  /** The bounds of `fromMs`. */
  readonly start: Moment;
  /** A short clause, such as "node 2 was frozen". */
  readonly title: string;
  /** Sentences without capitals and periods. */
  readonly sentences: readonly string[];
  /** An effect on the clients of one node, which is not an outage of the cluster. */
  readonly localEffect?: string;
  /** What happened at the end of the fault. They follow the sentences on its effects. */
  readonly endings?: readonly string[];
  /** Whether it may have lasted beyond `toMs`, where the records have a gap. */
  readonly hasGap?: boolean;
  /** The latest possible end, if a gap can make that later than `toMs`. */
  readonly endedByMs?: number;
  /** What the records do not show about it. */
  readonly caveat?: string;
}
