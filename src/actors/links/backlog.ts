/**
 * Distinguishes a slow inbound link from a failed one. Heartbeats and pings can be queued after
 * megabytes of data, so the data itself counts as contact, but only above a minimum speed. Below
 * that, the nodes with working links must be free to elect a leader among themselves:
 *
 * - A large message is no contact, so the election timeout runs.
 * - Small messages would each renew the leader's lease, however outdated they are. So the link is
 *   closed, which discards its queue, and the leader sends the entries again in large messages.
 */
import type { LinkLimits } from "./link-environment";

/** What a received chunk means for the link. */
export type BacklogSignal =
  /** A message is crossing the link. That takes the place of heartbeats, on both nodes. */
  | "contact"
  /** The ping is late. An unsolicited pong keeps the sender from reconnecting. */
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
  /** When the last chunk arrived, and the last one that completed a frame. */
  #lastChunkMs: number;
  #completedMs: number;
  /** When the last silence ended. It can be a pause of either process, and shows no speed. */
  #resumedMs = Number.NEGATIVE_INFINITY;

  constructor(
    private readonly limits: LinkLimits,
    nowMs: number,
  ) {
    this.#withinFrames = { sinceMs: nowMs, bytes: 0 };
    this.#sincePong = { sinceMs: nowMs, bytes: 0 };
    this.#lastChunkMs = nowMs;
    this.#completedMs = nowMs;
  }

  /** `continuesFrame` is whether the previous chunk ended within a frame. */
  onChunk(bytes: number, continuesFrame: boolean, nowMs: number): BacklogSignal | null {
    const { backlogReportMs, connection, largeMessageMs } = this.limits;
    const sample = this.#withinFrames;
    if (nowMs - this.#lastChunkMs > connection.pingIntervalMs) this.#resumedMs = nowMs;
    this.#lastChunkMs = nowMs;
    sample.bytes += bytes;
    this.#sincePong.bytes += bytes;
    const isDue = nowMs - sample.sinceMs >= backlogReportMs;
    const isContact = continuesFrame && isDue && this.#isFastEnough(sample, nowMs);
    if (isDue || !continuesFrame) restart(sample, nowMs);
    if (isContact) return "contact";
    const lateMs = nowMs - this.#sincePong.sinceMs - 2 * connection.pingIntervalMs;
    if (lateMs <= 0) return null;
    const isLarge = continuesFrame && nowMs - this.#completedMs >= largeMessageMs;
    if (isLarge || this.#isFastEnough(this.#sincePong, nowMs)) return "keepAlive";
    const slowMs = Math.min(lateMs, nowMs - this.#resumedMs);
    return slowMs > connection.silenceTimeoutMs ? "tooSlow" : null;
  }

  onFrameCompleted(): void {
    this.#completedMs = this.#lastChunkMs;
  }

  onPongSent(nowMs: number): void {
    restart(this.#sincePong, nowMs);
  }

  #isFastEnough({ bytes, sinceMs }: Sample, nowMs: number): boolean {
    return bytes >= this.limits.linkBytesPerMsMin * (nowMs - sinceMs);
  }
}

function restart(sample: Sample, nowMs: number): void {
  sample.sinceMs = nowMs;
  sample.bytes = 0;
}
