/** A violated internal invariant, never a user error. The node stops rather than serve bad data. */
export class AssertionError extends Error {
  override readonly name = "AssertionError";
  readonly code = "assertion_failed";
}

/** Throws unless `condition` holds. Use one call per condition. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/**
 * Terminates the process if `error` or its cause is a failed assertion. HTTP servers and streams
 * catch the exceptions of their callbacks, so the assertion is rethrown in a microtask.
 */
export function crashIfAssertionFailed(error: unknown): void {
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
  if (!(cause instanceof AssertionError)) return;
  queueMicrotask(() => {
    throw cause;
  });
}
