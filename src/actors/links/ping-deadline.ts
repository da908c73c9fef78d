/**
 * Measures an inbound link while its ping is overdue. Data is waiting then, so the measured speed
 * is that of the link. Only a timely ping ends the measurement. A late one, or a burst that looks
 * fast, must not give a slow link more time.
 */
import type { LinkLimits } from "./link-environment";

export class PingDeadline {
  #pingMs: number;
  /** When the measurement began. Null while the pings are timely. */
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
    const isNewlyOverdue = this.#sinceMs === null && this.#isOverdue(nowMs);
    if (isNewlyOverdue || (this.#isDue(nowMs) && !this.#isSlow(nowMs))) this.restart(nowMs);
  }

  onPing(nowMs: number): void {
    const { connection, largeMessageMs } = this.limits;
    // The sender waits for the pong, so a long round trip also delays a ping.
    const isTimely = nowMs - this.#pingMs <= 2 * connection.pingIntervalMs + largeMessageMs;
    if (isTimely) this.#sinceMs = null;
    this.#pingMs = nowMs;
  }

  /** Discards what has been measured. */
  restart(nowMs: number): void {
    this.#sinceMs = this.#isOverdue(nowMs) ? nowMs : null;
    this.#bytes = 0;
  }

  /** Whether the ping is overdue, and the link has been too slow for `silenceTimeoutMs`. */
  isMissed(nowMs: number): boolean {
    return this.#isOverdue(nowMs) && this.#isDue(nowMs) && this.#isSlow(nowMs);
  }

  #isOverdue(nowMs: number): boolean {
    return nowMs - this.#pingMs > 2 * this.limits.connection.pingIntervalMs;
  }

  #isDue(nowMs: number): boolean {
    return nowMs - (this.#sinceMs ?? nowMs) > this.limits.connection.silenceTimeoutMs;
  }

  #isSlow(nowMs: number): boolean {
    return this.#bytes < this.limits.linkBytesPerMsMin * (nowMs - (this.#sinceMs ?? nowMs));
  }
}
