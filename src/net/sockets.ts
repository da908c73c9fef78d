/** Small functions that every user of Bun's sockets needs. */
import type { Socket } from "bun";

/**
 * Runs what an event of a socket causes. Bun reports what its callbacks throw as an error of the
 * socket, or not at all. Such an error is a fault of this program, so it is thrown again outside of
 * the callback, where it ends the process.
 */
export function run(work: () => void): void {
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
