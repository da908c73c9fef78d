/**
 * Continuously verifies the in-memory state against its hash, in small steps. Without this local
 * check, a flipped bit would be served until its key is next written.
 */
import type { FatalError } from "../../model/errors";
import type { KvReader } from "../../store/kv/kv-reader";
import { memoryCorrupted } from "../../store/kv/state-scrub";
import { every, type Interval, type Module } from "../raft/module";
import type { Clock } from "../runtime/clock";

export const defaultScrubLimits = {
  /** The time between the starts of two passes over the state. */
  scrubEveryMs: 30_000,
  /** How much is checked at once. Each item counts 1 KiB in addition to its size. */
  scrubBytes: 512 * 1024,
  /** The pause between two such steps. */
  scrubPauseMs: 50,
};
export type ScrubLimits = Readonly<typeof defaultScrubLimits>;

export interface MemoryCheckOptions {
  readonly clock: Clock;
  readonly limits: ScrubLimits;
  readonly projection: Pick<KvReader, "scrub">;
  onFailure(error: FatalError): void;
}

export class MemoryCheck implements Module {
  readonly #options: MemoryCheckOptions;
  readonly #interval: Interval;
  /** When the current pass over the state began, or when the next one begins. */
  #passStartMs = 0;

  constructor(options: MemoryCheckOptions) {
    this.#options = options;
    this.#interval = every(
      options.clock,
      () => this.#delayMs(),
      () => this.#scrub(),
    );
  }

  start(): void {
    const { clock, limits } = this.#options;
    this.#passStartMs = clock.nowMs() + limits.scrubEveryMs;
    this.#interval.start();
  }

  stop(): void {
    this.#interval.stop();
  }

  #delayMs(): number {
    const { clock, limits } = this.#options;
    return Math.max(limits.scrubPauseMs, this.#passStartMs - clock.nowMs());
  }

  #scrub(): void {
    const { clock, limits, onFailure, projection } = this.#options;
    const found = projection.scrub(limits.scrubBytes);
    if (found === "damaged") {
      this.stop();
      onFailure(memoryCorrupted());
    } else if (found !== "more") {
      const soonestMs = clock.nowMs() + limits.scrubPauseMs;
      this.#passStartMs = Math.max(soonestMs, this.#passStartMs + limits.scrubEveryMs);
    }
  }
}
