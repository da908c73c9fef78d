/** Measures the round trip and the bandwidth of a link, for diagnostics only. */

const ROUND_TRIPS_KEPT = 5;
const ROUND_TRIPS_MIN = 3;

/** The recent times from a ping to its pong. */
export class RecentRoundTrips {
  readonly #samplesMs: number[] = [];

  add(ms: number): void {
    if (this.#samplesMs.push(ms) > ROUND_TRIPS_KEPT) this.#samplesMs.shift();
  }

  /** The median, which one pause of either process does not change. Null without enough samples. */
  get typicalMs(): number | null {
    const { length } = this.#samplesMs;
    if (length < ROUND_TRIPS_MIN) return null;
    return [...this.#samplesMs].sort((a, b) => a - b)[(length - 1) >> 1] ?? null;
  }
}

/** 16 Mbit/s. Below this, a value of 1 MB delays all other messages by more than half a second. */
export const NARROW_BYTES_PER_SECOND = 2_000_000;
/** How long a low bandwidth is reported, unless a faster transfer disproves it. */
export const NARROW_REPORT_MS = 60_000;
/** A slow sample needs this much time and this many chunks, and a fast one this many bytes. */
const SAMPLE_MIN = { ms: 500, chunks: 4, bytes: 256 * 1024 };

/**
 * Detects a *narrow* inbound link: one below `NARROW_BYTES_PER_SECOND`. It measures only while a
 * frame is incomplete, because the sender has then queued more data and the link is not idle.
 *
 * The longest wait of a sample is left out, because it can be a lost packet or a pause of either
 * process. A slow sample lasts as long as the backlog, so that the burst after such a pause does
 * not look like a fast link.
 */
export class BandwidthMeter {
  #sample: Sample | null = null;
  #narrow: { readonly bytesPerSecond: number; readonly atMs: number } | null = null;

  constructor(private readonly clock: { nowMs(): number }) {}

  /** The recently measured bandwidth if it is low, and null otherwise. */
  get narrowBytesPerSecond(): number | null {
    const narrow = this.#narrow;
    const isRecent = narrow !== null && this.clock.nowMs() - narrow.atMs <= NARROW_REPORT_MS;
    return isRecent ? narrow.bytesPerSecond : null;
  }

  /** Records a received chunk. `continuesFrame` is whether the previous one ended in a frame. */
  onChunk(bytes: number, continuesFrame: boolean): void {
    if (!continuesFrame) this.#sample = null;
    else if (this.#sample === null) this.#sample = startSample(this.clock.nowMs());
    else this.#extend(this.#sample, bytes);
  }

  #extend(sample: Sample, bytes: number): void {
    const nowMs = this.clock.nowMs();
    const waitMs = nowMs - sample.lastMs;
    if (waitMs > sample.longest.ms) sample.longest = { ms: waitMs, bytes };
    sample.lastMs = nowMs;
    sample.bytes += bytes;
    sample.chunks += 1;
    const totalMs = nowMs - sample.startMs;
    const ms = totalMs - sample.longest.ms;
    const narrowLinkBytes = (NARROW_BYTES_PER_SECOND * totalMs) / 1000;
    const provesFastLink = sample.bytes >= Math.max(SAMPLE_MIN.bytes, narrowLinkBytes);
    if (provesFastLink) {
      this.#narrow = null;
      this.#sample = null;
    } else if (ms >= SAMPLE_MIN.ms && sample.chunks >= SAMPLE_MIN.chunks) {
      const bytesPerSecond = Math.ceil((1000 * (sample.bytes - sample.longest.bytes)) / ms);
      const isNarrow = bytesPerSecond < NARROW_BYTES_PER_SECOND;
      this.#narrow = isNarrow ? { bytesPerSecond, atMs: nowMs } : null;
    }
  }
}

const startSample = (startMs: number) => ({
  startMs,
  lastMs: startMs,
  bytes: 0,
  chunks: 0,
  longest: { ms: 0, bytes: 0 },
});
type Sample = ReturnType<typeof startSample>;
