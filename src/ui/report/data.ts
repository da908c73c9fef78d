/**
 * The data of an incident report: one JSON document, from which the story and the page are derived.
 * Every `wall_ms` and `at_ms` in it is on the report's clock, which is that of the machine that
 * wrote the report, as far as the node's `clock` and `corrections` allow.
 */
import type {
  InspectAnswer,
  LiveAnswer,
  LoadAnswer,
  MembersAnswer,
  SettingsAnswer,
  StatusAnswer,
  Transition,
  WhyAnswer,
} from "../../client/index";

export interface ReportData {
  /** The version of the program that wrote the report. */
  readonly version: string;
  /** The time window, in ms since the epoch. It does not end after `created_ms`. */
  readonly from_ms: number;
  readonly to_ms: number;
  readonly created_ms: number;
  /** Whether key names were requested. */
  readonly has_keys: boolean;
  /** Null if no node responded. */
  readonly cluster_id: string | null;
  /** The newest membership that a node returned. Null if none did. */
  readonly members: MembersAnswer | null;
  /** Every member, and every other node that left records, by ascending ID. */
  readonly nodes: readonly NodeRecords[];
  /** Endpoints and data directories that could not be read or attributed to a node. */
  readonly failed_sources: readonly FailedSource[];
  /** The data directories that were read, although they do not show their cluster. */
  readonly unverified_sources: readonly string[];
}

export interface FailedSource {
  readonly source: string;
  readonly reason: string;
}

/** How far a node's clock was ahead of the report's clock. It has already been subtracted. */
export interface ClockOffset {
  readonly offset_ms: number;
  /** Half of the round trip of the measurement. */
  readonly uncertainty_ms: number;
}

/** An offset that the records themselves reveal for one run. It has already been subtracted. */
export interface ClockCorrection {
  /**
   * `offset`: the last run of a node that did not respond, compared with the report's clock.
   * `change`: compared with an adjacent run. `set_back`: likewise, but `offset_ms` is a minimum.
   */
  readonly kind: "offset" | "change" | "set_back";
  /** The end of the run. */
  readonly until_ms: number;
  /** How far the clock was ahead. */
  readonly offset_ms: number;
  readonly uncertainty_ms: number;
}

/** A smaller difference between two clocks does not change the story. */
const OFFSET_MS_MIN = 100;

export const isNotable = ({ offset_ms }: Pick<ClockCorrection, "offset_ms">): boolean =>
  Math.abs(offset_ms) >= OFFSET_MS_MIN;

/** What one node recorded. A part is null if the node did not supply it. */
export interface NodeRecords {
  readonly id: number;
  readonly name: string | null;
  readonly address: string | null;
  readonly version: string | null;
  /** Whether the node responded when the report was written. */
  readonly responded: boolean;
  /** Why the node did not respond. Null if it did, or if it was not contacted. */
  readonly failure: string | null;
  /** The data directories whose journals were read. */
  readonly directories: readonly string[];
  /** Null if the offset could not be measured. */
  readonly clock: ClockOffset | null;
  /** Oldest first. */
  readonly corrections: readonly ClockCorrection[];
  /**
   * All retained transitions, oldest first, including those outside the window, which determine
   * the states at its start. `seq` restarts at 1 where the node's disk was replaced.
   */
  readonly transitions: readonly Transition[];
  readonly status: StatusAnswer | null;
  readonly why: WhyAnswer | null;
  readonly live: LiveAnswer | null;
  readonly machines: InspectAnswer | null;
  /** The load and the slow requests of the last hour of the node's current run. */
  readonly load: LoadAnswer | null;
  readonly settings: SettingsAnswer | null;
  /** The parts that are missing or incomplete, such as a damaged journal or a refused request. */
  readonly omissions: readonly Omission[];
}

export interface Omission {
  /** The name of a field of `NodeRecords`. */
  readonly part: string;
  readonly reason: string;
}
