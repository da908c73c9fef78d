/**
 * Measures where the time of requests goes, for the latency metrics and the log of slow requests.
 * The stages are timed once per batch, so a single request only costs a comparison.
 */
import { Histogram } from "../../base/histogram";
import { SLOW_REQUEST_MS } from "../../model/limits";
import type { LogIndex } from "../../model/types";
import type { Clock } from "../runtime/clock";
import type { Logger } from "../runtime/logger";
import type { Phases, TimingWatch } from "../runtime/machine-watch";

/** The minimum interval between two log lines about slow requests of one kind. */
export const SLOW_LOG_INTERVAL_MS = 5_000;

const NOT_YET = Number.POSITIVE_INFINITY;

/** The monotonic times at which a batch of writes or a round of reads reached each stage. */
export interface Stages {
  /** When it left the queue. */
  readonly sentMs: number;
  /** Whether it is a write that was sent to the leader, which times the other stages itself. */
  readonly isForwarded: boolean;
  /** When it was durable on this node. */
  syncedMs: number;
  /** When a quorum had stored the writes or confirmed the reads. */
  confirmedMs: number;
}

/** The stages of a round of reads or of forwarded writes, which need no sync on this node. */
export const sentAt = (sentMs: number, { isForwarded = false } = {}): Stages => ({
  sentMs,
  isForwarded,
  syncedMs: sentMs,
  confirmedMs: NOT_YET,
});

export interface TimedRequest {
  readonly startMs: number;
  /** The stages of its last attempt, or null if it never left the queue. */
  stages: Stages | null;
}

interface Batch extends Stages {
  readonly lastIndex: LogIndex;
}

export class RequestTimings {
  readonly syncs = new Histogram();
  /** The time from appending a batch to committing it. Only a leader observes it. */
  readonly commits = new Histogram();
  readonly #clock: Clock;
  readonly #logger: Logger;
  readonly #watch: TimingWatch | undefined;
  /** This leader's batches that are not committed yet, oldest first. */
  #uncommitted: Batch[] = [];
  readonly #slowLogs = {
    read: { nextMs: Number.NEGATIVE_INFINITY, suppressed: 0 },
    write: { nextMs: Number.NEGATIVE_INFINITY, suppressed: 0 },
  };

  constructor(clock: Clock, logger: Logger, watch?: TimingWatch) {
    this.#clock = clock;
    this.#logger = logger;
    this.#watch = watch;
  }

  /** Returns a function to call when the sync that starts now completes. */
  startSync(): () => void {
    const startMs = this.#clock.nowMs();
    return () => {
      const seconds = (this.#clock.nowMs() - startMs) / 1_000;
      this.syncs.observe(seconds);
      this.#watch?.onSynced(seconds);
    };
  }

  /** This leader has appended a batch that ends at `lastIndex`. */
  onAppended(lastIndex: LogIndex): Stages {
    const sentMs = this.#clock.nowMs();
    const batch = {
      sentMs,
      isForwarded: false,
      syncedMs: NOT_YET,
      confirmedMs: NOT_YET,
      lastIndex,
    };
    this.#uncommitted.push(batch);
    return batch;
  }

  onDurable(index: LogIndex): void {
    for (const batch of this.#uncommitted) {
      if (batch.lastIndex > index) return;
      if (batch.syncedMs === NOT_YET) batch.syncedMs = this.#clock.nowMs();
    }
  }

  onCommitted(commitIndex: LogIndex): void {
    for (let batch = this.#uncommitted[0]; batch; batch = this.#uncommitted[0]) {
      if (batch.lastIndex > commitIndex) return;
      this.#uncommitted.shift();
      batch.confirmedMs = this.#clock.nowMs();
      this.commits.observe((batch.confirmedMs - batch.sentMs) / 1_000);
    }
  }

  onSteppedDown(): void {
    this.#uncommitted = [];
  }

  /** Records and logs the request if it was slow. `result` is `ok` or an error code. */
  onCompleted(kind: "read" | "write", request: TimedRequest, result: string): void {
    const nowMs = this.#clock.nowMs();
    if (nowMs - request.startMs < SLOW_REQUEST_MS) return;
    const phases = splitTime(request, nowMs);
    this.#watch?.onSlowRequest(kind, result, phases);
    const log = this.#slowLogs[kind];
    if (nowMs < log.nextMs) {
      log.suppressed++;
      return;
    }
    const facts = { result, ...phases, suppressed: log.suppressed };
    this.#slowLogs[kind] = { nextMs: nowMs + SLOW_LOG_INTERVAL_MS, suppressed: 0 };
    this.#logger("warn", `slow ${kind}`, facts);
  }
}

/**
 * Splits a request's time into parts that add up to the total. The sync overlaps with replication,
 * so only the wait after it counts as replication. A stage that never ended gets the rest.
 */
function splitTime({ stages, startMs }: TimedRequest, endMs: number): Phases {
  const elapsedAt = (atMs = NOT_YET) => Math.round(Math.min(atMs, endMs) - startMs);
  const total = elapsedAt(endMs);
  const sent = elapsedAt(stages?.sentMs);
  if (stages?.isForwarded) return { total_ms: total, queue_ms: sent, leader_ms: total - sent };
  const confirmed = elapsedAt(stages?.confirmedMs);
  const synced = Math.min(elapsedAt(stages?.syncedMs), confirmed);
  return {
    total_ms: total,
    queue_ms: sent,
    sync_ms: synced - sent,
    replication_ms: confirmed - synced,
    apply_ms: total - confirmed,
  };
}
