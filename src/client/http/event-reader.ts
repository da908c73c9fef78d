/** Parses a response of server-sent events, and aborts its request if the node falls silent. */

import { createParser, type EventSourceMessage } from "eventsource-parser";
import { web } from "../../base/web-globals";
import type { Timers } from "./runtime";
import type { HttpResponse } from "./transport";

export const EVENT_STREAM = "text/event-stream";

/** What one read of the response has completed. */
interface Chunk {
  readonly events: EventSourceMessage[];
  /** Whether it has a comment, which a node sends when it has no events. */
  hasHeartbeat: boolean;
}

export class EventReader {
  /** Describes the idle timeout if that has closed the stream. */
  idleReason: string | null = null;
  private readonly aborter = new AbortController();
  private cancelIdleTimer: (() => void) | null = null;

  /** `onIdle` is called just before the idle timeout aborts the request. */
  constructor(
    private readonly timers: Timers,
    private readonly idleMs: number,
    private readonly onIdle?: (reason: string) => void,
  ) {}

  /** The signal to send the request with. */
  get signal(): AbortSignal {
    return this.aborter.signal;
  }

  /**
   * Yields chunks until the body ends, and throws if it breaks or is aborted. The idle timer runs
   * only while this waits for data, so that a slow consumer does not trigger it.
   */
  async *read(body: HttpResponse["body"]): AsyncGenerator<Chunk, void, undefined> {
    if (body === null) return;
    const utf8 = new web.TextDecoder();
    let chunk: Chunk;
    const parser = createParser({
      onEvent: (event) => chunk.events.push(event),
      onComment: () => {
        chunk.hasHeartbeat = true;
      },
    });
    // Not every browser can iterate over a stream.
    const reader = body.getReader();
    for (;;) {
      this.startIdleTimer();
      const { done, value } = await reader.read().finally(() => this.stopIdleTimer());
      if (done) return;
      chunk = { events: [], hasHeartbeat: false };
      parser.feed(utf8.decode(value, { stream: true }));
      yield chunk;
    }
  }

  /** Call this before the request is sent if the wait for the response counts as idle time too. */
  startIdleTimer(): void {
    if (this.signal.aborted) return;
    this.cancelIdleTimer ??= this.timers.after(this.idleMs, () => {
      this.idleReason = `no data was received for ${this.idleMs / 1_000} s`;
      this.onIdle?.(this.idleReason);
      this.close();
    });
  }

  /** Aborts the request. */
  close(): void {
    this.stopIdleTimer();
    this.aborter.abort();
  }

  private stopIdleTimer(): void {
    this.cancelIdleTimer?.();
    this.cancelIdleTimer = null;
  }
}
