/** Makes the leader compact the history once it exceeds its limit of size or age, or the quota. */
import { HISTORY_LEVEL } from "../../model/levels";
import type { Revision } from "../../model/types";
import type { KvReader } from "../../store/kv/kv-reader";
import { every, type Interval, type Module } from "../raft/module";
import type { RaftHost } from "../raft/raft-host";
import type { Clock } from "../runtime/clock";
import type { MemoryQuota } from "../writes/memory-quota";
import type { Proposals } from "../writes/proposals";

export const defaultCompactorLimits = {
  /** How often the leader checks the size and age of the history. */
  historyCheckMs: 1000,
  /** The check interval while compacted history still has to be freed. */
  historyFreeIntervalMs: 50,
  /** Maximum number of changes deleted per automatic compaction. */
  eventsCompactedMax: 50_000,
};
export type CompactorLimits = Readonly<typeof defaultCompactorLimits>;

/** How much history is retained. The limit that is reached first applies. */
export interface HistorySettings {
  readonly historyBytes: number;
  /** 0 keeps everything until a client compacts it, or `historyBytes` are reached. */
  readonly historyAgeMs: number;
}

export const defaultHistory: HistorySettings = {
  historyBytes: 256 * 1024 * 1024,
  historyAgeMs: 3_600_000,
};

export interface HistoryCompactorOptions {
  readonly clock: Clock;
  readonly limits: CompactorLimits;
  readonly history: HistorySettings;
  readonly projection: KvReader;
  readonly host: Pick<RaftHost, "isServing">;
  readonly proposals: Pick<Proposals, "proposeAsLeader">;
  readonly quota: Pick<MemoryQuota, "historyBytesMax">;
}

/** How often the current revision is recorded with its time. */
const SAMPLE_INTERVAL_MS = 60_000;
/** A compaction for size keeps this share of `historyBytes`. */
const RETAINED_FRACTION = 0.9;
const COMMAND_TIMEOUT_MS = 5000;

export class HistoryCompactor implements Module {
  readonly #options: HistoryCompactorOptions;
  readonly #interval: Interval;
  /** Timestamped revisions, oldest first. Followers record them in case they become leader. */
  #revisionSamples: { readonly revision: Revision; readonly atMs: number }[] = [];
  #isProposing = false;

  constructor(options: HistoryCompactorOptions) {
    this.#options = options;
    const { clock, limits, projection } = options;
    const delayMs = () =>
      projection.hasHistoryToFree ? limits.historyFreeIntervalMs : limits.historyCheckMs;
    this.#interval = every(clock, delayMs, () => {
      this.#sampleRevision();
      this.#compact();
    });
  }

  start(): void {
    this.#interval.start();
  }

  stop(): void {
    this.#interval.stop();
  }

  /**
   * The size limit cannot wait for the next check. Until then, every overwritten value would stay in
   * memory and enter the snapshots, and near the quota, writes wait for the compaction.
   */
  onApplied(): void {
    const { host, projection } = this.#options;
    if (host.isServing && projection.historyBytes > this.#bytesMax) this.#compact();
  }

  get #bytesMax(): number {
    const { history, quota } = this.#options;
    return Math.min(history.historyBytes, quota.historyBytesMax);
  }

  #compact(): void {
    const { host, projection, proposals } = this.#options;
    if (!host.isServing || this.#isProposing) return;
    if (projection.level < HISTORY_LEVEL || projection.isRestoring) return;
    const revision = this.#revisionToKeep();
    // Repeating the command frees what is already compacted, even if nothing else is written.
    if (revision <= projection.compactedRevision && !projection.hasHistoryToFree) return;
    this.#isProposing = true;
    const command = { op: "compact", idempotencyKey: null, revision } as const;
    proposals.proposeAsLeader(command, COMMAND_TIMEOUT_MS, () => {
      this.#isProposing = false;
    });
  }

  /** Returns the oldest revision that must remain readable. */
  #revisionToKeep(): Revision {
    const { clock, history, limits, projection } = this.#options;
    const bytesMax = this.#bytesMax;
    let oldest = projection.compactedRevision;
    if (projection.historyBytes > bytesMax) {
      const excess = projection.historyBytes - bytesMax * RETAINED_FRACTION;
      oldest = projection.revisionThatFrees(excess, limits.eventsCompactedMax);
    }
    if (history.historyAgeMs === 0) return oldest;
    const atMs = clock.nowMs() - history.historyAgeMs;
    const old = this.#revisionSamples.findLast((sample) => sample.atMs <= atMs);
    return old !== undefined && old.revision > oldest ? old.revision : oldest;
  }

  #sampleRevision(): void {
    const { clock, history, projection } = this.#options;
    const atMs = clock.nowMs();
    const last = this.#revisionSamples.at(-1);
    if (last !== undefined && atMs < last.atMs + SAMPLE_INTERVAL_MS) return;
    const isRecent = (sample: { atMs: number }) =>
      sample.atMs > atMs - history.historyAgeMs - SAMPLE_INTERVAL_MS;
    this.#revisionSamples = [
      ...this.#revisionSamples.filter(isRecent),
      { revision: projection.revision, atMs },
    ];
  }
}
