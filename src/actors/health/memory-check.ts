/**
 * Checks the state in memory against its hash, a little at a time, again and again. Otherwise a
 * flipped bit would be served until the next write of its key. No other node is needed to find it.
 */
import type { FatalError } from "../../model/errors";
import type { KvProjection } from "../../store/kv/kv-projection";
import { memoryCorrupted } from "../../store/kv/state-scrub";
import type { Clock } from "../clock";
import type { NodeLimits } from "../limits";

export interface MemoryCheckOptions {
  readonly clock: Clock;
  readonly limits: Pick<NodeLimits, "scrubBytes" | "scrubPauseMs" | "scrubEveryMs">;
  readonly projection: Pick<KvProjection, "scrub">;
  onFailure(error: FatalError): void;
}

export class MemoryCheck {
  readonly #options: MemoryCheckOptions;
  #timer: unknown = null;

  constructor(options: MemoryCheckOptions) {
    this.#options = options;
  }

  start(): void {
    const { clock, limits } = this.#options;
    const startMs = clock.nowMs() + limits.scrubEveryMs;
    this.#timer = clock.setTimeout(() => this.#read(startMs), limits.scrubEveryMs);
  }

  stop(): void {
    this.#options.clock.clearTimeout(this.#timer);
  }

  /** `startMs`: when the scrub under way began. */
  #read(startMs: number): void {
    const { clock, limits, onFailure, projection } = this.#options;
    const found = projection.scrub(limits.scrubBytes);
    if (found === "damaged") {
      onFailure(memoryCorrupted());
      return;
    }
    const now = clock.nowMs();
    const nextMs = Math.max(now + limits.scrubPauseMs, startMs + limits.scrubEveryMs);
    this.#timer =
      found === "more"
        ? clock.setTimeout(() => this.#read(startMs), limits.scrubPauseMs)
        : clock.setTimeout(() => this.#read(nextMs), nextMs - now);
  }
}
