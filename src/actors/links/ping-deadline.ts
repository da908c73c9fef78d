/**
 * Decides when an inbound link is so slow that its pings are stuck in a queue of other data. With
 * the default limits, and counted from the last ping:
 *
 *     after 1 s  the next ping normally arrives
 *     after 2 s  it is *overdue*, so the link cannot be idle, and its speed is measured
 *     after 4 s  it is *late*: the deadline is missed once 3 s of measurement show too low a speed
 *
 * A *pause*, which is more than 1 s without any data, does not count as waiting. The measurement
 * continues across late pings, bursts and pauses, so none of them gives a slow link a new deadline.
 */
import type { LinkLimits } from "./link-environment";

export class PingDeadline {
  /** The time since the last ping, without pauses. */
  #waitedMs = 0;
  readonly #sample = { ms: 0, bytes: 0 };

  constructor(private readonly limits: LinkLimits) {}

  /** `elapsedMs` is the time since the previous chunk. Omit a chunk that ends a pause. */
  onChunk(bytes: number, elapsedMs: number): void {
    this.#waitedMs += elapsedMs;
    if (this.#waitedMs <= 2 * this.limits.connection.pingIntervalMs) return;
    this.#sample.ms += elapsedMs;
    this.#sample.bytes += bytes;
    if (this.#isMeasured() && !this.#isSlow()) this.#clearSample();
  }

  onPing(): void {
    if (!this.#isPingLate()) this.#clearSample();
    this.#waitedMs = 0;
  }

  /** Has the effect of a ping that is not late. */
  restart(): void {
    this.#clearSample();
    this.#waitedMs = 0;
  }

  isMissed(): boolean {
    return this.#isPingLate() && this.#isMeasured() && this.#isSlow();
  }

  #clearSample(): void {
    this.#sample.ms = 0;
    this.#sample.bytes = 0;
  }

  #isPingLate(): boolean {
    const { pingIntervalMs, silenceTimeoutMs } = this.limits.connection;
    return this.#waitedMs > pingIntervalMs + silenceTimeoutMs;
  }

  #isMeasured(): boolean {
    return this.#sample.ms > this.limits.connection.silenceTimeoutMs;
  }

  #isSlow(): boolean {
    return this.#sample.bytes < this.limits.linkBytesPerMsMin * this.#sample.ms;
  }
}
