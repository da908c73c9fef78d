/**
 * Bounds the age of a revision, which no response states. If a write has got revision 7, then 7 and
 * all later revisions are younger than its request. The list of such writes is thinned as they age,
 * so it has a few hundred at most.
 */
import type { Timers } from "../http/runtime";

/** Both clocks, because the monotonic one can stop while a machine sleeps. */
export interface Instant {
  readonly nowMs: number;
  readonly wallMs: number;
}

interface Write {
  readonly revision: number;
  readonly sent: Instant;
}

const SPACING_MS_MIN = 10;
/** Thinning adds at most this share to an age. */
const ERROR_RATIO_MAX = 0.25;

export class RevisionAges {
  /** Oldest first. */
  private writes: readonly Write[] = [];

  constructor(private readonly timers: Timers) {}

  now(): Instant {
    return { nowMs: this.timers.nowMs(), wallMs: this.timers.wallMs() };
  }

  /** Records that a request, first sent at `sent`, has created `revision`. */
  record(revision: number, sent: Instant): void {
    const { writes } = this;
    if (sent.nowMs - (writes.at(-1)?.sent.nowMs ?? -Infinity) < SPACING_MS_MIN) return;
    const kept: Write[] = [];
    for (const [index, write] of writes.entries()) {
      const nextMs = (writes[index + 1]?.sent ?? sent).nowMs;
      const gapMs = nextMs - (kept.at(-1)?.sent.nowMs ?? -Infinity);
      if (gapMs > (sent.nowMs - nextMs) * ERROR_RATIO_MAX) kept.push(write);
    }
    this.writes = [...kept, { revision, sent }];
  }

  /** Returns `Infinity` if the revision precedes all recorded writes. */
  ageMsMax(revision: number): number {
    const sent = this.writes.findLast((write) => write.revision <= revision)?.sent;
    if (sent === undefined) return Infinity;
    const { nowMs, wallMs } = this.now();
    return Math.max(nowMs - sent.nowMs, wallMs - sent.wallMs);
  }
}
