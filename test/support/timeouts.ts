/** Time limits for tests. They are generous, so that no test depends on a fast machine. */
import { availableParallelism, loadavg } from "node:os";

/** Timeout of every test, applied by `preload.ts`. */
export const TEST_MS_MAX = 300_000;
/** Maximum time that a test waits for an expected event. */
export const EVENT_MS_MAX = 60_000;

/** Scales a real-time limit by the load average per core. */
export function realMs(ms: number): number {
  const [runnable = 0] = loadavg();
  return Math.ceil(ms * Math.max(1, runnable / availableParallelism()));
}
