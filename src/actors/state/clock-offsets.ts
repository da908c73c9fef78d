/**
 * Converts the cluster time of entries into wall time, as a node applies them.
 *
 * The *offset* is the wall time minus the cluster time. It grows with each outage. A node sees only
 * the current offset, so one that catches up must decide on which side of an outage an entry lies:
 *
 *     the entry                                          its offset
 *     no outage has happened since the last dated one    the current one
 *     the current leader wrote it, after any pause       the current one
 *     it closely follows the last dated one              that one's
 *     any other                                          unknown
 */
import type { LogEntry } from "../../model/types";
import type { ClusterTime } from "../raft/cluster-time";
import type { RaftActor } from "../raft/raft.actor";
import type { Clock } from "../runtime/clock";

/** A smaller change of the offset, such as that of a failover, is no outage. */
export const OUTAGE_MS_MIN = 2_000;
/** A new offset is certain once it has held for this long. */
const CONFIRMATION_MS = 1_000;

export interface ClockOffsetsOptions {
  readonly clock: Pick<Clock, "wallMs">;
  readonly raft: Pick<RaftActor, "context">;
  readonly time: Pick<ClusterTime, "estimateMs" | "steadySinceMs" | "stepMsMax">;
}

export type Entry = Pick<LogEntry, "index" | "term" | "timeMs">;

interface Observation {
  readonly offsetMs: number;
  readonly timeMs: number;
  readonly term: number;
}

/** The first entry that was dated with a new offset, and the revision before it. */
interface Jump extends Observation {
  readonly index: number;
  readonly revision: number;
  readonly before: Observation;
}

export class ClockOffsets {
  /** The offset of the last dated entry. A new cluster starts at the wall time. */
  #known: Observation = { offsetMs: 0, timeMs: 0, term: 0 };
  #jump: Jump | null = null;

  constructor(private readonly options: ClockOffsetsOptions) {}

  /** Learns an offset from an earlier run of the node. */
  recall(observation: Observation): void {
    this.#known = observation;
  }

  /** Returns the offset of an entry that follows `revision`, or null if it is unknown. */
  ofNewEntry(entry: Entry, revision: number): number | null {
    const { raft, time } = this.options;
    const { index, term, timeMs } = entry;
    if (term !== raft.context.currentTerm) return this.ofOldEntry(entry);
    const offsetMs = this.#currentOffsetMs(entry);
    if (!this.#hasOutage(offsetMs)) return this.#date(entry, offsetMs);
    if (timeMs < time.steadySinceMs) return this.ofOldEntry(entry);
    const estimateMs = Math.max(time.estimateMs, timeMs);
    this.#jump = { offsetMs, timeMs: estimateMs, term, index, revision, before: this.#known };
    return this.#date(entry, offsetMs);
  }

  /** A pause of the leader advances the cluster time by `stepMsMax`, so a shorter step has none. */
  ofOldEntry(entry: Entry): number | null {
    const { offsetMs, term, timeMs } = this.#known;
    const isClose = entry.term === term && entry.timeMs - timeMs < this.options.time.stepMsMax;
    const isKnown = isClose || !this.#hasOutage(this.#currentOffsetMs(entry));
    return isKnown ? this.#date(entry, offsetMs) : null;
  }

  #currentOffsetMs({ timeMs }: Entry): number {
    const { clock, time } = this.options;
    return clock.wallMs() - Math.max(time.estimateMs, timeMs);
  }

  #hasOutage(offsetMs: number): boolean {
    return Math.abs(offsetMs - this.#known.offsetMs) >= OUTAGE_MS_MIN;
  }

  #date({ term, timeMs }: Entry, offsetMs: number): number {
    this.#known = { offsetMs, timeMs, term };
    return offsetMs;
  }

  /**
   * Messages that a freeze or a partition has held back also raise the offset, until the leader is
   * heard again. Returns where the times that may be wrong for that reason begin.
   */
  takeInvalidJump(): Pick<Jump, "index" | "revision"> | null {
    const jump = this.#jump;
    if (jump === null) return null;
    const { clock, raft, time } = this.options;
    const hasFallen = clock.wallMs() - time.estimateMs <= jump.offsetMs - CONFIRMATION_MS;
    if (hasFallen || raft.context.currentTerm !== jump.term) {
      this.#jump = null;
      this.#known = jump.before;
      return jump;
    }
    if (time.estimateMs >= jump.timeMs + CONFIRMATION_MS) this.#jump = null;
    return null;
  }
}
