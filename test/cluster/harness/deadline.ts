/** Polling with a deadline. */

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
  const endMs = performance.now() + timeoutMs;
  let lastError: unknown = null;
  for (;;) {
    try {
      const response = await probe();
      if (response !== null) return response;
      lastError = null;
    } catch (error) {
      lastError = error;
    }
    if (performance.now() > endMs) {
      const why = lastError === null ? "" : `: ${lastError}`;
      throw new Error(`waited ${timeoutMs} ms in vain for ${what}${why}`);
    }
    await pause(POLL_INTERVAL_MS);
  }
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
