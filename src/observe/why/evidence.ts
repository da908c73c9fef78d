/** What an explanation is made from, and what it consists of. */
import type { Situation } from "../../actors/status/situation";
import type { CertificateTerm } from "../../base/certificates";
import type { Election } from "../elections";
import type { ClockTrouble, Progress } from "../pulse";

export interface Evidence {
  readonly situation: Situation;
  /** The path of the Raft chart's state. */
  readonly state: string;
  readonly inStateMs: number;
  readonly lastElection: Election | null;
  readonly clockTrouble: ClockTrouble | null;
  /** Those that the node shows. */
  readonly certificates: readonly CertificateTerm[];
  /** What is open to strangers; null where nothing is. */
  readonly exposure: string | null;
  /** How long it has not moved though it is owed. **Units**: ms. */
  standstillMs(what: Progress): number;
}

/** One thing that is so, in one sentence and in numbers. */
export interface Fact {
  /** Such as `leader`, `writes`, `disk`, `peer/2`; docs/monitoring.md lists them. */
  readonly about: string;
  readonly ok: boolean;
  readonly says: string;
  readonly numbers: Readonly<Record<string, number | string | null>>;
}
