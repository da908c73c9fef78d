/**
 * The pauses between the rounds of retries. Calls that can share a batch or a stream also share a
 * pause, because a jitter of their own would turn one failed request into one for each call.
 */
import { afterRunning } from "../http/attempts";
import type { Deadline } from "../http/call";
import type { ClientRuntime } from "../http/runtime";
import { onAbort } from "../http/signals";

export interface Pause {
  readonly endsAtMs: number;
  readonly delayMs: number;
  /** Resumes each call that waits. */
  readonly waiters: Map<Deadline, () => void>;
  cancelTimer: (() => void) | null;
}

export class Backoffs {
  /** The newest shared pause for each maximum of the jitter. */
  private readonly shared = new Map<number, Pause>();

  constructor(private readonly runtime: ClientRuntime) {}

  /** Returns a pause of `minMs` and up to `jitterMs` more. It starts with its first `wait`. */
  choose(minMs: number, jitterMs: number, isShared: boolean): Pause {
    const nowMs = this.runtime.nowMs();
    const running = isShared ? this.shared.get(jitterMs) : undefined;
    if (running !== undefined && running.waiters.size > 0) {
      const extraMs = running.endsAtMs - nowMs - minMs;
      if (extraMs >= 0 && extraMs <= jitterMs) return running;
    }
    const delayMs = minMs + jitterMs * this.runtime.random();
    const pause = { endsAtMs: nowMs + delayMs, delayMs, waiters: new Map(), cancelTimer: null };
    if (isShared) this.shared.set(jitterMs, pause);
    return pause;
  }

  /** Resolves at the end of the pause, or when the call is aborted. */
  wait(pause: Pause, deadline: Deadline): Promise<void> | null {
    const { delayMs, waiters } = pause;
    if (delayMs === 0 || deadline.signal?.aborted) return null;
    return new Promise((resolve) => {
      const resume = () => {
        stopListening();
        waiters.delete(deadline);
        if (waiters.size === 0) pause.cancelTimer?.();
        resolve();
      };
      const stopListening = onAbort(this.runtime, deadline.signal, resume);
      waiters.set(deadline, resume);
      pause.cancelTimer ??= afterRunning(this.runtime, delayMs, waiters.keys(), () => {
        for (const resumeOne of waiters.values()) resumeOne();
      });
    });
  }
}
