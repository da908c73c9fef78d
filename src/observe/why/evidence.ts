/** The input and output types of `why`. */
import type { Situation } from "../../actors/status/situation";
import type { CertificateTerm } from "../../base/certificates";
import type { Election } from "../elections";
import type { ClockTrouble, Progress } from "../pulse";

export interface Evidence {
  readonly diagnostics: Situation;
  /** The path of the Raft chart's state. */
  readonly state: string;
  readonly inStateMs: number;
  readonly lastElection: Election | null;
  readonly clockAnomaly: ClockTrouble | null;
  /** The certificates that the node presents. */
  readonly certificates: readonly CertificateTerm[];
  /** A warning about unprotected client ports, or null if there are none. */
  readonly exposure: string | null;
  /** Returns how long the index has not advanced although entries are pending. */
  stalledForMs(what: Progress): number;
}

/** One finding, as a sentence and as numbers. */
export interface Fact {
  /** Such as `leader`, `writes`, `disk`, `peer/2`; docs/monitoring.md lists them. */
  readonly about: string;
  readonly ok: boolean;
  readonly says: string;
  readonly numbers: Readonly<Record<string, number | string | null>>;
}
