/** The input and output types of `why`. */

import type { Diagnostics } from "../../actors/status/diagnostics";
import type { CertificateStatus } from "../../base/certificates";
import type { HungDependency } from "../../base/hung-dependency";
import type { ShownBudget } from "../../model/usage";
import type { Election } from "../elections";
import type { ClockAnomaly, TrackedIndex } from "../stall-detector";

/** When the quota was last seen to reject a write through this node, and the data's size then. */
export interface QuotaRejection {
  readonly atMs: number;
  readonly dataBytes: number;
}

/** What is needed to explain the state of writes and of the disk. */
export interface ProgressInputs {
  readonly diagnostics: Diagnostics;
  /** The path of the Raft chart's state. */
  readonly state: string;
  readonly inStateMs: number;
  readonly quotaRejection?: QuotaRejection | null;
  /** Returns how long the index has not advanced although entries are pending. */
  stalledForMs(what: TrackedIndex): number;
}

export interface HealthInputs extends ProgressInputs {
  readonly lastElection: Election | null;
  readonly clockAnomaly: ClockAnomaly | null;
  /** The certificates that the node presents. */
  readonly certificates: readonly CertificateStatus[];
  /** A warning about unprotected client ports, or null if there are none. */
  readonly exposure: string | null;
  /** Findings about damage that this node has recently repaired. */
  readonly damage?: readonly HealthCheck[];
  /** Findings about data files that were deleted while this node runs. */
  readonly deletedFiles?: readonly HealthCheck[];
  /** Findings about unused files that may have the only copy of a write. */
  readonly setAside?: readonly HealthCheck[];
  /** The files and name lookups outside the data directory that do not respond. */
  readonly hungDependencies?: readonly HungDependency[];
  /** The holders of the budgets, as far as the caller may see them. */
  readonly shownBudgets?: readonly ShownBudget[];
}

/** One finding, as a sentence and as numbers. */
export interface HealthCheck {
  /** Such as `leader`, `writes`, `disk`, `peer/2`. */
  readonly about: string;
  readonly ok: boolean;
  readonly says: string;
  readonly numbers: Readonly<Record<string, number | string | null>>;
}
