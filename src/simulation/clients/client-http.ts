/** `fetch` over a simulated connection, served by the production routes. */
import { bun } from "../../base/bun";
import { concatBytes, readUtf8 } from "../../base/bytes";
import type { Fetch } from "../../client/http/runtime";
import type { FrontEnds } from "../node/front-ends";
import type { ClientConnection } from "./client-connection";

/** Opens a connection. `onAccepted` runs on the node and `onBroken` on the client. */
export type Connect = (
  onAccepted: (frontEnds: FrontEnds) => void,
  onBroken: (error: Error) => void,
) => ClientConnection;

type BodyReader = Pick<ReadableStreamDefaultReader<Uint8Array>, "cancel" | "read">;

/** Sends one request on a connection of its own. `discarded` detaches it from its signal. */
export function exchange(
  connect: Connect,
  discarded: AbortSignal | undefined,
  ...[url, init]: Parameters<Fetch>
): Promise<Response> {
  if (init.signal?.aborted) return Promise.reject(init.signal.reason);
  return new Exchange(connect, discarded, url, init).response.promise;
}

/** One request and its response. `#serve` runs on the node. */
class Exchange {
  readonly response = Promise.withResolvers<Response>();
  readonly #connection: ClientConnection;
  readonly #signal: AbortSignal | null | undefined;
  /** The client's end of a streamed body. */
  #body: ReadableStreamDefaultController<Uint8Array> | null = null;

  constructor(
    connect: Connect,
    discarded: AbortSignal | undefined,
    ...[url, init]: Parameters<Fetch>
  ) {
    this.#connection = connect(
      (frontEnds) => void this.#serve(frontEnds, url, init).catch(() => this.#connection.reset()),
      (error) => this.#fail(error),
    );
    this.#signal = init.signal;
    this.#signal?.addEventListener("abort", this.#abort, discarded && { signal: discarded });
  }

  async #serve({ api }: FrontEnds, ...[url, init]: Parameters<Fetch>): Promise<void> {
    const request = new Request(url, { ...init, signal: this.#connection.signal });
    // Requests in Firefox have no `body` property.
    if (request.body === undefined) Object.assign(request, { body: new Response(init.body).body });
    const { body, headers, status } = await api.handle(readInMicrotasks(request));
    if (body !== null && isStreamed(headers)) {
      const stream = this.#relay(body.getReader());
      this.#connection.toClient(() =>
        this.response.resolve(new Response(stream, { headers, status })),
      );
      return;
    }
    const bytes = await readAll(body);
    this.#connection.toClient(() => {
      this.#finish();
      const response = new Response(bytes.length > 0 ? bytes : null, { headers, status });
      this.response.resolve(readInMicrotasks(response));
    });
  }

  /** Forwards a body one chunk at a time, so that a slow client causes backpressure on the node. */
  #relay(reader: BodyReader): ReadableStream<Uint8Array> {
    const clientGone = this.#connection.signal;
    const cancel = () => void reader.cancel().catch(() => {});
    if (clientGone.aborted) cancel();
    clientGone.addEventListener("abort", cancel);
    return new ReadableStream<Uint8Array>({
      start: (controller) => {
        this.#body = controller;
      },
      pull: async (controller) => {
        const chunk = await this.#requestChunk(reader);
        if (chunk !== undefined) return controller.enqueue(chunk);
        this.#finish();
        controller.close();
      },
      cancel: () => this.#finish(),
    });
  }

  /** Makes a round trip to the node. Resolves with undefined after the last chunk. */
  #requestChunk(reader: BodyReader): Promise<Uint8Array | undefined> {
    const connection = this.#connection;
    return new Promise((resolve) => {
      const forward = async () => {
        const { value } = await reader.read();
        connection.toClient(() => resolve(value));
      };
      connection.toNode(() => void forward().catch(() => connection.reset()));
    });
  }

  readonly #abort = (): void => {
    this.#connection.close();
    this.#fail(this.#signal?.reason);
  };

  /** Rejects the response or, if the client already has it, fails its body. */
  #fail(error: unknown): void {
    this.response.reject(error);
    this.#body?.error(error);
  }

  #finish(): void {
    this.#signal?.removeEventListener("abort", this.#abort);
    this.#connection.close();
  }
}

/** Event streams and the outcomes of a batch arrive in parts, which proxies must not buffer. */
const isStreamed = (headers: Headers): boolean => headers.has("x-accel-buffering");

/**
 * Browsers settle `bytes()` and `text()` in a later task, so virtual time would pass meanwhile.
 * Reading the body's stream takes only microtasks, as those methods do on Bun and Node.
 */
function readInMicrotasks<Message extends Request | Response>(message: Message): Message {
  if (bun !== undefined) return message;
  const bytes = () => readAll(message.body);
  return Object.assign(message, { bytes, text: () => bytes().then(readUtf8) });
}

async function readAll(body: ReadableStream<Uint8Array> | null): Promise<Uint8Array<ArrayBuffer>> {
  const reader = body?.getReader();
  const parts: Uint8Array[] = [];
  for (let part = await reader?.read(); part?.done === false; part = await reader?.read()) {
    parts.push(part.value);
  }
  return concatBytes(parts);
}
