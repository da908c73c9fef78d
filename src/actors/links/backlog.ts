/**
 * Distinguishes a slow inbound link from a failed one. At 1 Mbit/s, a message of 1 MB takes 8 s,
 * and heartbeats and pings are queued after it. To avoid an election and a reconnect, the arriving
 * bytes count as contact, but only above a minimum speed (`linkBytesPerMsMin`):
 *
 *     speed        what arrives           signal     effect
 *     sufficient   part of a message      contact    it takes the place of a heartbeat
 *     sufficient   messages, but no ping  keepAlive  the link stays open
 *     too low      one large message      keepAlive  it may finish, but the election timeout runs
 *     too low      messages, but no ping  tooSlow    the link is closed
 *
 * Below the minimum, the nodes with working links must be free to elect a leader among themselves.
 * Small messages would prevent that, because each renews the leader's lease, however outdated it
 * is. Closing the link discards them, and the leader sends the entries again in large messages.
 */
import type { LinkLimits } from "./link-environment";
import { PingDeadline } from "./ping-deadline";

/** What a received chunk means for the link. */
export type BacklogSignal =
  /** A message is crossing the link. That takes the place of heartbeats, on both nodes. */
  | "contact"
  /** The ping is overdue. An unsolicited pong keeps the sender from reconnecting. */
  | "keepAlive"
  | "tooSlow";

/** The bytes that have arrived since a moment. */
interface Sample {
  sinceMs: number;
  bytes: number;
}

export class Backlog {
  /** Restarts when a chunk begins with a new frame, and every `backlogReportMs`. */
  readonly #withinFrames: Sample;
  readonly #sincePong: Sample;
  private readonly deadline: PingDeadline;
  /** When the last chunk arrived, and the last one that completed a frame. */
  #lastChunkMs: number;
  #completedMs: number;
  /** When the last silence ended. It can be a pause of either process, and shows no speed. */
  #resumedMs = Number.NEGATIVE_INFINITY;
  /** The bytes by which the recent samples within frames fell short of the minimum speed. */
  #shortfallBytes = 0;
  /** The last time that a slow, large message delayed the ping. Null once a ping has arrived. */
  #excusedMs: number | null = null;

  constructor(
    private readonly limits: LinkLimits,
    nowMs: number,
  ) {
    this.#withinFrames = { sinceMs: nowMs, bytes: 0 };
    this.#sincePong = { sinceMs: nowMs, bytes: 0 };
    this.deadline = new PingDeadline(limits);
    this.#lastChunkMs = nowMs;
    this.#completedMs = nowMs;
  }

  /** `continuesFrame` is whether the previous chunk ended within a frame. */
  onChunk(bytes: number, continuesFrame: boolean, nowMs: number): BacklogSignal | null {
    const { backlogReportMs, connection } = this.limits;
    const sample = this.#withinFrames;
    const elapsedMs = nowMs - this.#lastChunkMs;
    if (elapsedMs > connection.pingIntervalMs) this.#resumedMs = nowMs;
    else this.deadline.onChunk(bytes, elapsedMs);
    this.#lastChunkMs = nowMs;
    sample.bytes += bytes;
    this.#sincePong.bytes += bytes;
    const isDue = nowMs - sample.sinceMs >= backlogReportMs;
    const isContact = continuesFrame && isDue && this.#coversShortfall(sample, nowMs);
    if (isDue || !continuesFrame) restart(sample, nowMs);
    if (!isContact) return this.#checkPing(continuesFrame, nowMs);
    this.#excusedMs = null;
    return "contact";
  }

  onFrameCompleted(): void {
    this.#completedMs = this.#lastChunkMs;
  }

  onPing(): void {
    this.deadline.onPing();
    this.#excusedMs = null;
  }

  onPongSent(nowMs: number): void {
    restart(this.#sincePong, nowMs);
  }

  /**
   * A sample holds only a few packets, so one more of them makes a slow link look fast. The next
   * sample must therefore make up for a slow one. The cap lets a link recover quickly.
   */
  #coversShortfall(sample: Sample, nowMs: number): boolean {
    const { backlogReportMs, linkBytesPerMsMin } = this.limits;
    const bytes = this.#shortfallBytes + this.#missingBytes(sample, nowMs);
    this.#shortfallBytes = Math.min(Math.max(0, bytes), linkBytesPerMsMin * backlogReportMs);
    return bytes <= 0;
  }

  /** Handles a chunk that does not count as contact. */
  #checkPing(continuesFrame: boolean, nowMs: number): BacklogSignal | null {
    const { connection, largeMessageMs } = this.limits;
    const isInLargeMessage = continuesFrame && nowMs - this.#completedMs >= largeMessageMs;
    if (isInLargeMessage) {
      if (this.#excusedMs !== null) this.#excusedMs = nowMs;
      this.deadline.restart();
    } else if (this.#hasExcuseExpired()) return "tooSlow";
    if (this.deadline.isMissed()) return "tooSlow";

    const isPingOverdue = nowMs - this.#sincePong.sinceMs > 2 * connection.pingIntervalMs;
    if (!isPingOverdue) return null;
    const isFastEnough = this.#missingBytes(this.#sincePong, nowMs) <= 0;
    if (isFastEnough) return "keepAlive";
    if (!isInLargeMessage) return null;
    const followsSilence = nowMs - this.#resumedMs < largeMessageMs;
    if (!followsSilence) this.#excusedMs = nowMs;
    return "keepAlive";
  }

  /** A slow, large message excuses a missing ping, but the small messages after it do not. */
  #hasExcuseExpired(): boolean {
    if (this.#excusedMs === null) return false;
    return this.#completedMs - this.#excusedMs > this.limits.largeMessageMs;
  }

  /** Negative if the sample exceeds the minimum speed. */
  #missingBytes({ bytes, sinceMs }: Sample, nowMs: number): number {
    return this.limits.linkBytesPerMsMin * (nowMs - sinceMs) - bytes;
  }
}

function restart(sample: Sample, nowMs: number): void {
  sample.sinceMs = nowMs;
  sample.bytes = 0;
}
