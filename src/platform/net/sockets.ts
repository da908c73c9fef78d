/** Helpers for Bun's sockets. */
import type { Socket } from "bun";

/**
 * Runs a socket event handler. Bun swallows exceptions from these callbacks or reports them as
 * socket errors. They are bugs, so they are rethrown outside the callback, which terminates the
 * process.
 */
export function runSocketHandler(work: () => void): void {
  try {
    work();
  } catch (error) {
    queueMicrotask(() => {
      throw error;
    });
  }
}

/** How long a client may take to read what was sent before its connection ended. Units: ms. */
const LINGER_MS = 10_000;

/**
 * Closes the sending half of a connection, and the rest when the client does. A full close would
 * answer the client's next bytes with a reset, which discards the data that it has not read yet.
 */
export function endAfterDelivery(socket: Socket<unknown>): void {
  socket.shutdown();
  setTimeout(() => socket.terminate(), LINGER_MS).unref();
}

/** Waits for `work`, but no longer than `timeoutMs`. */
export async function waitAtMost(work: Promise<unknown>, timeoutMs: number): Promise<void> {
  const timeout = Promise.withResolvers<void>();
  const timer = setTimeout(timeout.resolve, timeoutMs);
  await Promise.race([work, timeout.promise]);
  clearTimeout(timer);
}
