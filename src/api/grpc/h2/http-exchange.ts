/** Serves an ordinary HTTP request on an HTTP/2 stream, with a handler in the style of `fetch`. */
import { crashIfAssertionFailed } from "../../../base/assert";
import { DEFAULT_WINDOW, ERROR, NO_BYTES } from "./frames";
import { encodeHeaders } from "./hpack";
import { NARROW_WINDOW } from "./intake";
import type { RequestFields } from "./request-fields";
import type { Http2Stream, StreamHandler } from "./stream";

export type HttpHandler = (request: Request) => Response | Promise<Response>;

/** How much of a body the client may send ahead once the handler reads it. */
const READING_WINDOW = 4 * DEFAULT_WINDOW;

export function serveHttp(
  stream: Http2Stream,
  fields: RequestFields,
  handler: HttpHandler,
): StreamHandler {
  // The request may be a watch, or wait for a lock.
  stream.markLong();
  const exchange = new HttpExchange(stream, fields);
  void exchange.run(handler);
  return exchange;
}

class HttpExchange implements StreamHandler {
  private readonly client = new AbortController();
  /** Receives the request's body; null once it has ended or the handler has cancelled it. */
  private body: ReadableStreamDefaultController<Uint8Array> | null = null;
  private receivedBytes = 0;

  constructor(
    private readonly stream: Http2Stream,
    private readonly fields: RequestFields,
  ) {}

  onData(bytes: Uint8Array, isLast: boolean): void {
    this.receivedBytes += bytes.length;
    const declared = this.fields.get("content-length");
    if (isLast && declared !== undefined && Number(declared) !== this.receivedBytes) {
      this.stream.abort(ERROR.PROTOCOL_ERROR);
    }
    // An empty part is enqueued too: the next read then replaces the window that padding used.
    this.body?.enqueue(bytes);
    if (!isLast) return;
    this.body?.close();
    this.body = null;
  }

  /** The response may finish within the grace period, as over HTTP/1. */
  onDrain(): void {}

  onClose(): void {
    this.body?.error(new Error("the stream was closed"));
    this.body = null;
    this.client.abort();
  }

  async run(handler: HttpHandler): Promise<void> {
    try {
      await this.send(await handler(this.request()));
    } catch (error) {
      // `Request` rejects some methods and header values, and a response's body can fail.
      crashIfAssertionFailed(error);
      this.stream.abort(ERROR.INTERNAL_ERROR);
    }
    this.stream.end(NO_BYTES);
  }

  private request(): Request {
    const { fields } = this;
    const method = fields.get(":method") ?? "GET";
    const path = fields.get(":path")?.replace(/^\//, "");
    return new Request(`http://localhost/${path}`, {
      method,
      headers: [...fields].filter(([name]) => !name.startsWith(":")),
      body: ["GET", "HEAD", "OPTIONS"].includes(method) ? null : this.requestBody(),
      signal: this.client.signal,
    });
  }

  /** The window opens only as the handler reads, so an unread body holds 64 KiB at most. */
  private requestBody(): ReadableStream<Uint8Array> {
    return new ReadableStream<Uint8Array>(
      {
        start: (controller) => {
          this.body = controller;
        },
        pull: () => {
          if (this.receivedBytes >= NARROW_WINDOW) this.stream.widenInitialWindow();
          this.stream.allow(0, READING_WINDOW);
        },
        cancel: () => {
          this.body = null;
        },
      },
      { highWaterMark: 0 },
    );
  }

  private async send(response: Response): Promise<void> {
    const { stream } = this;
    const headers = [...response.headers].map(([name, value]) => ({ name, value }));
    stream.headers(encodeHeaders([{ name: ":status", value: `${response.status}` }, ...headers]));
    const reader = response.body?.getReader();
    if (reader === undefined) return;
    const cancel = () => reader.cancel().catch(crashIfAssertionFailed);
    this.client.signal.addEventListener("abort", cancel);
    while (!stream.isClosed && this.fields.get(":method") !== "HEAD") {
      const { done, value } = await reader.read();
      if (done) return;
      stream.data(value);
      await stream.whenWritable();
    }
    await cancel();
  }
}
