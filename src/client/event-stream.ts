/** Streams of server-sent events: opened on whichever endpoint gives one, and read as they come. */
import { createParser, type EventSourceMessage } from "eventsource-parser";
import type { Attempt, CallOptions } from "./call";
import type { Calls } from "./calls";
import { isNodeFailure } from "./course";
import { type ClientError, isClientError } from "./errors";
import { reasonOf } from "./faults";
import { REOPEN_MS_MAX, SILENCE_MS_MAX } from "./limits";
import { openStream, streamShape } from "./requests";
import { pause } from "./surroundings";

const EVENT_STREAM = "text/event-stream";

/** What a stream is asked of an endpoint. */
export interface EventsRequest {
  readonly path: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** A stream that has begun. */
export class EventStream {
  /** Why it ended, once it has. */
  reason = "the stream ended";

  constructor(
    readonly endpoint: string,
    readonly node: number,
    private readonly body: ReadableStream<Uint8Array>,
    private readonly silence: SilenceTimer,
  ) {}

  /** Ends with the stream, or when the caller leaves the loop. */
  async *events(): AsyncGenerator<EventSourceMessage, void, undefined> {
    const utf8 = new TextDecoder();
    const heard: EventSourceMessage[] = [];
    const parser = createParser({ onEvent: (event) => heard.push(event) });
    // Not every browser can iterate over a stream.
    const reader = this.body.getReader();
    try {
      for (;;) {
        const { done, value } = await this.silence.during(reader.read());
        if (done) return;
        parser.feed(utf8.decode(value, { stream: true }));
        yield* heard.splice(0);
      }
    } catch (error) {
      this.reason = this.silence.isOver
        ? `nothing was heard for ${SILENCE_MS_MAX / 1_000} s`
        : reasonOf(error);
    } finally {
      this.close();
    }
  }

  close(): void {
    this.silence.end();
  }
}

/**
 * Opens a stream on whichever endpoint gives one; answers why none did where another try may help.
 * **Errors**: `ClientError` where none ever will.
 */
export async function openEvents(
  calls: Calls,
  options: CallOptions,
  requestOf: (attempt: Attempt) => EventsRequest,
): Promise<EventStream | ClientError> {
  const { surroundings } = calls;
  const silence = new SilenceTimer((end) => surroundings.after(SILENCE_MS_MAX, end));
  const ends = options.signal === undefined ? [] : [options.signal];
  const send = (attempt: Attempt) => {
    const { headers, path } = requestOf(attempt);
    return openStream(attempt, {
      path,
      headers: { accept: EVENT_STREAM, ...headers },
      type: EVENT_STREAM,
      numberIn: "x-balsa-node",
    });
  };
  try {
    const { data } = await calls.run(
      { repetition: "read", shape: streamShape, send },
      { ...options, signal: AbortSignal.any([...ends, silence.signal]) },
    );
    return new EventStream(data.endpoint, data.number, data.body, silence);
  } catch (error) {
    if (!isClientError(error) || !(isTransient(error) || error.code === "aborted")) throw error;
    return error;
  }
}

/** Whether a loop that has started continues after `error`: an outage, or a restore. */
export const isTransient = (error: ClientError): boolean =>
  error.facts.retryable || error.code === "wrong_cluster" || isNodeFailure(error);

export interface HearOptions extends CallOptions {
  /** Told why the connection broke, or why none is found; it goes on by itself. */
  readonly onLost?: ((reason: string) => void) | undefined;
}

/**
 * Yields what `hear` reads from a stream, and opens another one when that ends; `hear` returns why.
 * **Errors**: those of `hear`, and `ClientError` where no stream can be opened at the beginning.
 */
export async function* hearOn<Told>(
  calls: Calls,
  { onLost = () => {}, ...options }: HearOptions,
  {
    hear,
    isBoundToCluster = false,
    requestOf,
  }: {
    /** Whether the loop throws `wrong_cluster` instead of continuing after a restore. */
    readonly isBoundToCluster?: boolean;
    readonly hear: (stream: EventStream) => AsyncGenerator<Told, string, undefined>;
    readonly requestOf: (attempt: Attempt) => EventsRequest;
  },
): AsyncGenerator<Told, void, undefined> {
  const { endpoints, surroundings } = calls;
  const { signal } = options;
  for (let hasBegun = false; !signal?.aborted; ) {
    const opened = await openEvents(calls, options, requestOf);
    if (signal?.aborted) return;
    if (opened instanceof Error) {
      if (!hasBegun || (isBoundToCluster && opened.code === "wrong_cluster")) throw opened;
      onLost(opened.message);
    } else {
      hasBegun = true;
      const reason = yield* hear(opened);
      if (signal?.aborted) return;
      endpoints.leave(opened.endpoint);
      onLost(reason);
    }
    await pause(surroundings, surroundings.random() * REOPEN_MS_MAX, signal);
  }
}

/** Aborts a stream on which nothing is heard any more, not even a beat. */
class SilenceTimer {
  private readonly aborter = new AbortController();
  /** Whether it was the silence that ended the stream. */
  isOver = false;

  constructor(private readonly after: (end: () => void) => () => void) {}

  get signal(): AbortSignal {
    return this.aborter.signal;
  }

  /** Counts only while it waits for `heard`, so that the caller may handle an event slowly. */
  async during<Heard>(heard: Promise<Heard>): Promise<Heard> {
    const takeBack = this.after(() => {
      this.isOver = true;
      this.aborter.abort();
    });
    try {
      return await heard;
    } finally {
      takeBack();
    }
  }

  /** Closes the stream. */
  end(): void {
    this.aborter.abort();
  }
}
