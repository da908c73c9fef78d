/**
 * Detects a slow disk by timing some of the syncs of the log and of votes. With the default limits,
 * it takes a sample at most every 100 ms, and changes its report after consecutive samples:
 *
 *     to slow  5 above 10 ms, or 2 of at least 1 s
 *     to fast  20 that are not slow
 *
 * A busy event loop delays completions and makes every sync look slow. A sync therefore counts as
 * slow only if it is still pending a full turn of the event loop after the threshold.
 */
import type { Clock } from "../runtime/clock";
import type { Logger } from "../runtime/logger";
import { slowDiskMessage } from "../runtime/status-messages";

export const defaultSyncLimits = {
  /** A data sync that takes longer than this is slow. */
  slowSyncMs: 10,
  /** Minimum interval between sampled syncs. */
  syncSampleMs: 100,
  /** Consecutive slow samples after which the disk is reported as slow. */
  slowSamplesToWarn: 5,
  /** Consecutive fast samples after which it is reported as fast again. */
  fastSamplesToClear: 20,
  /** How long the last sample stays valid. */
  syncSampleTtlMs: 10_000,
};
export type SyncLimits = Readonly<typeof defaultSyncLimits>;

export interface SlowDiskDetectorOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly limits: SyncLimits;
}

/** Syncs this long are rare events, so fewer of them suffice and they are reported for longer. */
export const LONG_SYNC = { ms: 1_000, samplesToWarn: 2, ttlMs: 60_000 };

/** From the start of a slow sync until the end of a later one, on the monotonic clock. */
export interface SlowSyncs {
  readonly fromMs: number;
  readonly toMs: number;
}

interface Sample {
  readonly beganMs: number;
  isSlow: boolean;
}

const notSampled = () => {};

export class SlowDiskDetector {
  readonly #options: SlowDiskDetectorOptions;
  #timer: unknown = null;
  #sample: Sample | null = null;
  #nextSampleMs = Number.NEGATIVE_INFINITY;
  /** Consecutive slow samples while the disk is reported as fast, or the reverse. */
  #opposingSamples = 0;
  /** The shortest of the consecutive slow samples, which includes the least event loop delay. */
  #shortestMs = Number.POSITIVE_INFINITY;
  /** Consecutive samples of at least `LONG_SYNC.ms`. */
  #longSamples = 0;
  /** Sync latency while the disk is reported as slow, and null otherwise. */
  #slowMs: number | null = null;
  /** Monotonic time at which the last sample completed. */
  #sampledMs = Number.NEGATIVE_INFINITY;
  /** The latest period in which the disk was slow, or null before the first slow sample. */
  slowSyncs: SlowSyncs | null = null;

  constructor(options: SlowDiskDetectorOptions) {
    this.#options = options;
  }

  /** The sync latency if the disk is slow. Null if it is fast or there is no recent sample. */
  get slowMs(): number | null {
    const { clock, limits } = this.#options;
    const ttlMs = this.#longSamples > 0 ? LONG_SYNC.ttlMs : limits.syncSampleTtlMs;
    return clock.nowMs() - this.#sampledMs > ttlMs ? null : this.#slowMs;
  }

  /** How long the sampled sync has been running if it is slow, and 0 otherwise. */
  get pendingMs(): number {
    return this.#sample?.isSlow ? this.#options.clock.nowMs() - this.#sample.beganMs : 0;
  }

  /** Records the start of a sync. Returns a function to call when the sync completes. */
  startSample(): () => void {
    const { clock, limits } = this.#options;
    const beganMs = clock.nowMs();
    if (this.#sample !== null || beganMs < this.#nextSampleMs) return notSampled;
    const sample = { beganMs, isSlow: false };
    this.#sample = sample;
    this.#nextSampleMs = beganMs + limits.syncSampleMs;
    const afterThreshold = () => clock.defer(() => clock.defer(markSlow));
    const markSlow = () => {
      sample.isSlow = true;
    };
    this.#timer = clock.setTimeout(afterThreshold, limits.slowSyncMs);
    return () => this.#finishSample(sample);
  }

  #finishSample({ beganMs, isSlow }: Sample): void {
    const { clock } = this.#options;
    clock.clearTimeout(this.#timer);
    this.#sample = null;
    const periodStartMs = this.#slowPeriodStartMs() ?? beganMs;
    this.#sampledMs = clock.nowMs();
    const syncMs = this.#sampledMs - beganMs;
    this.#longSamples = isSlow && syncMs >= LONG_SYNC.ms ? this.#longSamples + 1 : 0;
    if (isSlow) {
      this.slowSyncs = { fromMs: periodStartMs, toMs: this.#sampledMs };
      this.#onSlow(syncMs);
    } else this.#onFast();
  }

  /** Returns the start of `slowSyncs`, unless the disk has recovered since then. */
  #slowPeriodStartMs(): number | undefined {
    const isReportedSlow = this.slowMs !== null;
    const isBecomingSlow = this.#slowMs === null && this.#opposingSamples > 0;
    return isReportedSlow || isBecomingSlow ? this.slowSyncs?.fromMs : undefined;
  }

  stop(): void {
    this.#options.clock.clearTimeout(this.#timer);
  }

  #onSlow(syncMs: number): void {
    const { limits, logger } = this.#options;
    if (this.#slowMs !== null) {
      this.#opposingSamples = 0;
      this.#slowMs = syncMs;
      return;
    }
    this.#opposingSamples += 1;
    this.#shortestMs = Math.min(this.#shortestMs, syncMs);
    const isLong = this.#longSamples >= LONG_SYNC.samplesToWarn;
    if (!isLong && this.#opposingSamples < limits.slowSamplesToWarn) return;
    this.#slowMs = isLong ? syncMs : this.#shortestMs;
    this.#opposingSamples = 0;
    logger("warn", slowDiskMessage(this.#slowMs));
  }

  #onFast(): void {
    const { limits, logger } = this.#options;
    this.#shortestMs = Number.POSITIVE_INFINITY;
    if (this.#slowMs === null) {
      this.#opposingSamples = 0;
      return;
    }
    this.#opposingSamples += 1;
    if (this.#opposingSamples < limits.fastSamplesToClear) return;
    this.#slowMs = null;
    this.#opposingSamples = 0;
    logger("info", "the disk of this node is fast again");
  }
}
