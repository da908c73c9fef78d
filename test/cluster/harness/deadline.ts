/** Polling with a deadline. */
import { until } from "../../support/until";

const POLL_INTERVAL_MS = 20;

export const pause = (ms: number) => new Promise<void>((resolve) => setTimeout(resolve, ms));

/**
 * Polls `probe` until it returns a non-null value. After `timeoutMs`, throws an error with `what`
 * and the last failure.
 */
export async function eventually<T>(
  what: string,
  timeoutMs: number,
  probe: () => Promise<T | null> | T | null,
): Promise<T> {
  const found = async () => {
    const value = await probe();
    return value !== null && { value };
  };
  const options = { intervalMs: POLL_INTERVAL_MS, retriesErrors: true, timeoutMs, what };
  return (await until(found, options)).value;
}

/** Returns the result of `promise`, or null after `timeoutMs`. */
export async function within<T>(timeoutMs: number, promise: Promise<T>): Promise<T | null> {
  let timer: ReturnType<typeof setTimeout> | undefined;
  const expiry = new Promise<null>((resolve) => {
    timer = setTimeout(() => resolve(null), timeoutMs);
  });
  try {
    return await Promise.race([promise, expiry]);
  } finally {
    clearTimeout(timer);
  }
}
