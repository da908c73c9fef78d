/**
 * Records the cluster time in the log while keys or leases can expire. Only log entries store that
 * time, so a restart of an idle cluster would otherwise give back all time since the last write.
 *
 * The record is an ordinary no-op entry, which every release can apply. Its timestamp is one that
 * any write would have had, so it cannot make anything expire early.
 */
import { quorumHasFreeSpace } from "../../machines/raft/context";
import type { KvReader } from "../../store/kv/kv-reader";
import type { ProgressLimits } from "../health/progress-monitor";
import type { ClusterTime } from "../raft/cluster-time";
import { every, type Interval, type Module } from "../raft/module";
import type { RaftActor } from "../raft/raft.actor";
import type { Clock } from "../runtime/clock";

export const defaultTimeRecorderLimits = {
  /** The leader records the time once the last entry is this old. It checks twice as often. */
  unrecordedMsMax: 2000,
};
export type TimeRecorderLimits = Readonly<typeof defaultTimeRecorderLimits>;

export interface TimeRecorderOptions {
  readonly clock: Clock;
  readonly limits: TimeRecorderLimits & Pick<ProgressLimits, "progressCheckMs">;
  readonly raft: Pick<RaftActor, "context" | "isServing" | "step">;
  readonly projection: Pick<
    KvReader,
    "appliedIndex" | "earliestDeadlineMs" | "lastTimeMs" | "leases"
  >;
  readonly proposals: { readonly longestWaitMs: number };
  readonly time: Pick<ClusterTime, "advance">;
}

export class TimeRecorder implements Module {
  readonly #options: TimeRecorderOptions;
  readonly #interval: Interval;

  constructor(options: TimeRecorderOptions) {
    this.#options = options;
    const { unrecordedMsMax } = options.limits;
    this.#interval = every(options.clock, unrecordedMsMax / 2, () => this.record(unrecordedMsMax));
  }

  start(): void {
    this.#interval.start();
  }

  /** The log syncs the entry when it closes. The next leader that has it continues from there. */
  stop(): void {
    this.#interval.stop();
    this.record();
  }

  /** The cluster may be stopping node by node, and later entries may then find no quorum. */
  onPeerLost(): void {
    this.record();
  }

  /** Appends an entry if this node leads, something can expire and the last is `ageMsMin` old. */
  record(ageMsMin = 1): void {
    const { limits, projection, proposals, raft, time } = this.#options;
    const { context } = raft;
    const canExpire = projection.earliestDeadlineMs !== Infinity || projection.leases.size > 0;
    // An entry that is still in flight is recent, or else a further one would not commit either.
    if (!canExpire || !raft.isServing || projection.appliedIndex < context.log.lastIndex) return;
    // A record would count as progress, and hide that other writes are stalled.
    if (proposals.longestWaitMs >= limits.progressCheckMs) return;
    // The reserve of a full disk is for deletes.
    if (context.fullDisks.has(context.id) || !quorumHasFreeSpace(context)) return;
    if (time.advance() - projection.lastTimeMs >= ageMsMin) raft.step({ type: "noop.requested" });
  }
}
