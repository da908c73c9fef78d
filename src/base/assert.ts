/** A broken assumption of ours, never of a user: the node stops rather than lies. */
export class AssertionError extends Error {
  override readonly name = "AssertionError";
  readonly code = "assertion_failed";
}

/** States what must be true here. One condition per call. */
export function assert(condition: boolean, message: string): asserts condition {
  if (!condition) throw new AssertionError(message);
}

/**
 * Ends the process if a failed assertion is behind `error`. For what calls this program and catches
 * what it throws, as HTTP servers and streams do: the assertion is thrown again where nothing does.
 */
export function endIfAssertionFailed(error: unknown): void {
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
  if (!(cause instanceof AssertionError)) return;
  queueMicrotask(() => {
    throw cause;
  });
}
