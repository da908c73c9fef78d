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

/** Sends one request on a connection of its own. `discarded` detaches it from its signal. */
export function exchange(
  connect: Connect,
  discarded: AbortSignal | undefined,
  ...[url, init]: Parameters<Fetch>
): Promise<Response> {
  return new Promise((resolve, reject) => {
    const { signal } = init;
    signal?.throwIfAborted();
    let fail: (error: unknown) => void = reject;
    const abort = () => {
      connection.close();
      fail(signal?.reason);
    };
    const finish = () => {
      signal?.removeEventListener("abort", abort);
      connection.close();
    };
    const serve = async ({ api }: FrontEnds) => {
      const request = new Request(url, { ...init, signal: connection.signal });
      // Requests in Firefox have no `body` property.
      if (request.body === undefined)
        Object.assign(request, { body: new Response(init.body).body });
      const response = await api.handle(readInMicrotasks(request));
      const { body, headers, status } = response;
      if (body !== null && isStreamed(headers)) {
        const relayed = relay(connection, body, finish);
        connection.toClient(() => {
          fail = relayed.fail;
          resolve(new Response(relayed.stream, { headers, status }));
        });
        return;
      }
      const bytes = await readAll(body);
      connection.toClient(() => {
        finish();
        resolve(
          readInMicrotasks(new Response(bytes.length > 0 ? bytes : null, { headers, status })),
        );
      });
    };
    const connection = connect(
      (frontEnds) => void serve(frontEnds).catch(() => connection.reset()),
      (error) => fail(error),
    );
    signal?.addEventListener("abort", abort, discarded && { signal: discarded });
  });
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

/** Forwards a stream one chunk at a time, so that a slow client causes backpressure on the node. */
function relay(connection: ClientConnection, body: ReadableStream<Uint8Array>, finish: () => void) {
  const reader = body.getReader();
  const cancel = () => void reader.cancel().catch(() => {});
  if (connection.signal.aborted) cancel();
  connection.signal.addEventListener("abort", cancel);
  let fail: (error: unknown) => void = () => {};
  const nextChunk = () =>
    new Promise<Uint8Array | undefined>((resolve) => {
      const forward = async () => {
        const { value } = await reader.read();
        connection.toClient(() => resolve(value));
      };
      connection.toNode(() => void forward().catch(() => connection.reset()));
    });
  const stream = new ReadableStream<Uint8Array>({
    start(controller) {
      fail = (error) => controller.error(error);
    },
    async pull(controller) {
      const chunk = await nextChunk();
      if (chunk !== undefined) return controller.enqueue(chunk);
      finish();
      controller.close();
    },
    cancel: finish,
  });
  return { stream, fail };
}
