import type { Clock } from "../../actors/runtime/clock";

/** Resolves after `ms` by the given clock, or as soon as `signal` aborts. */
export function sleep(clock: Clock, ms: number, signal?: AbortSignal): Promise<void> {
  if (signal?.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const wake = () => {
      clock.clearTimeout(timer);
      signal?.removeEventListener("abort", wake);
      resolve();
    };
    const timer = Number.isFinite(ms) ? clock.setTimeout(wake, ms) : undefined;
    signal?.addEventListener("abort", wake);
  });
}
