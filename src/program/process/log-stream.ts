/**
 * A log output whose writes never throw, block or buffer without limit, so that a node does not
 * depend on the program that reads its log.
 */
import { constants, openSync, writeSync } from "node:fs";

/** The size of the buffer for a slow reader. Further lines are dropped. */
export const WAITING_BYTES_MAX = 1024 * 1024;
/** The retry interval while the pipe is full. */
const RETRY_MS = 20;
const LINE_END = Buffer.from("\n");

export class LogStream {
  readonly #descriptor: number;
  #waiting: Uint8Array[] = [];
  #waitingBytes = 0;
  #timer: ReturnType<typeof setTimeout> | null = null;
  /** Whether the first buffered line is partly written. */
  #isWithinLine = false;

  /** `descriptor` must be open for non-blocking writes. */
  constructor(descriptor: number) {
    this.#descriptor = descriptor;
  }

  /** Returns false if `text` is dropped because of a closed pipe, a full disk or a full buffer. */
  write(text: string): boolean {
    const bytes = Buffer.from(text);
    // Only a stalled reader loses lines, however long they are.
    const isFull = this.#waitingBytes + bytes.length > WAITING_BYTES_MAX;
    if (isFull && this.#timer !== null) return false;
    this.#waiting.push(bytes);
    this.#waitingBytes += bytes.length;
    return this.#timer !== null || this.#flush();
  }

  /** Flushes before exit, blocking for at most `timeoutMs`. */
  finish(timeoutMs: number): void {
    const endMs = performance.now() + timeoutMs;
    while (this.#flush() && this.#waiting.length > 0 && performance.now() < endMs) {
      Bun.sleepSync(1);
    }
  }

  /** Writes as much as possible. Returns false if an error discarded the buffer. */
  #flush(): boolean {
    if (this.#timer !== null) clearTimeout(this.#timer);
    this.#timer = null;
    try {
      for (let next = this.#waiting[0]; next !== undefined; next = this.#waiting[0]) {
        const written = writeSync(this.#descriptor, next);
        this.#waitingBytes -= written;
        this.#isWithinLine = written < next.length;
        if (this.#isWithinLine) this.#waiting[0] = next.subarray(written);
        else this.#waiting.shift();
      }
      return true;
    } catch (error) {
      if (isTemporary(error)) {
        this.#timer = setTimeout(() => this.#flush(), RETRY_MS).unref();
        return true;
      }
      // Drops the buffer, but terminates a partly written line before the next one.
      this.#waiting = this.#isWithinLine ? [LINE_END] : [];
      this.#waitingBytes = this.#waiting.length;
      return false;
    }
  }
}

/** Whether the write can be retried later. */
const isTemporary = (error: unknown): boolean =>
  error instanceof Error && "code" in error && (error.code === "EAGAIN" || error.code === "EINTR");

/** The log that goes to standard output (1) or standard error (2). */
export const logStreamTo = (descriptor: 1 | 2): LogStream =>
  new LogStream(openWithoutBlocking(descriptor));

/**
 * Returns a non-blocking descriptor. The runtime makes a pipe or socket non-blocking when it
 * creates the stream. A terminal, which Ctrl-S can pause, must be reopened with `O_NONBLOCK`.
 */
function openWithoutBlocking(descriptor: 1 | 2): number {
  const stream = descriptor === 1 ? process.stdout : process.stderr;
  if (!stream.isTTY) return descriptor;
  const { O_NOCTTY, O_NONBLOCK, O_WRONLY } = constants;
  try {
    return openSync(`/proc/self/fd/${descriptor}`, O_WRONLY | O_NONBLOCK | O_NOCTTY);
  } catch {
    return descriptor;
  }
}
