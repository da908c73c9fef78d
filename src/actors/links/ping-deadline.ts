/**
 * Decides when an inbound link has delayed its pings for too long. It measures the speed while a
 * ping is outstanding. A late ping, or a short burst, does not give a slow link a new deadline.
 */
import type { LinkLimits } from "./link-environment";

export class PingDeadline {
  /** When the last ping arrived, or the deadline was restarted. */
  #pingMs: number;
  /** When the measurement began. It skips two ping intervals, in which the link may be idle. */
  #sinceMs: number | null = null;
  #bytes = 0;

  constructor(
    private readonly limits: LinkLimits,
    nowMs: number,
  ) {
    this.#pingMs = nowMs;
  }

  onChunk(bytes: number, nowMs: number): void {
    this.#bytes += bytes;
    const isMeasuredFast = this.#isMeasured(nowMs) && !this.#isSlow(nowMs);
    if (this.#sinceMs !== null && !isMeasuredFast) return;
    const isOutstanding = nowMs - this.#pingMs > 2 * this.limits.connection.pingIntervalMs;
    this.#sinceMs = isOutstanding ? nowMs : null;
    this.#bytes = 0;
  }

  onPing(nowMs: number): void {
    if (this.#isPingLate(nowMs)) this.#pingMs = nowMs;
    else this.restart(nowMs);
  }

  /** Has the effect of a timely ping. */
  restart(nowMs: number): void {
    this.#pingMs = nowMs;
    this.#sinceMs = null;
  }

  isMissed(nowMs: number): boolean {
    return this.#isPingLate(nowMs) && this.#isMeasured(nowMs) && this.#isSlow(nowMs);
  }

  /** A ping follows the previous pong, so this allows for a round trip of an election timeout. */
  #isPingLate(nowMs: number): boolean {
    const { connection, largeMessageMs } = this.limits;
    const roundTripMsMax = Math.min(largeMessageMs, connection.silenceTimeoutMs);
    return nowMs - this.#pingMs > 2 * connection.pingIntervalMs + roundTripMsMax;
  }

  #isMeasured(nowMs: number): boolean {
    return nowMs - (this.#sinceMs ?? nowMs) > this.limits.connection.silenceTimeoutMs;
  }

  #isSlow(nowMs: number): boolean {
    return this.#bytes < this.limits.linkBytesPerMsMin * (nowMs - (this.#sinceMs ?? nowMs));
  }
}
