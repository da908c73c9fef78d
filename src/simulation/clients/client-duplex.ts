/** A `POST` that stays open in both directions, over a simulated connection. */
import { utf8Bytes } from "../../base/bytes";
import { DUPLEX_IDLE_MS, type Duplex, type DuplexTransport } from "../../client/http/duplex";
import type { Timers } from "../../client/http/runtime";
import type { FrontEnds } from "../node/front-ends";
import type { Connect } from "./client-http";

export function openDuplex(
  connect: Connect,
  timers: Timers,
  ...[url, headers, listener]: Parameters<DuplexTransport["open"]>
): Duplex {
  let upload: ReadableStreamDefaultController<Uint8Array> | undefined;
  let cancelIdleTimer = () => {};
  const onTraffic = () => {
    cancelIdleTimer();
    cancelIdleTimer = timers.after(DUPLEX_IDLE_MS, () => listener.onIdle());
  };
  const toListener = (deliver: () => void) =>
    connection.toClient(() => {
      onTraffic();
      deliver();
    });
  const serve = async ({ api }: FrontEnds) => {
    const { signal } = connection;
    const body = new ReadableStream<Uint8Array>({
      start(controller) {
        upload = controller;
      },
    });
    const init = { method: "POST", headers, body, signal, duplex: "half" } as const;
    signal.addEventListener("abort", () => upload?.error(signal.reason));
    const response = await api.handle(new Request(url, init));
    const reader = response.body?.getReader();
    const cancel = () => void reader?.cancel().catch(() => {});
    if (signal.aborted) cancel();
    signal.addEventListener("abort", cancel);
    toListener(() => listener.onResponse(response.status, response.headers.get("content-type")));
    const utf8 = new TextDecoder();
    for (let part = await reader?.read(); part?.done === false; part = await reader?.read()) {
      const text = utf8.decode(part.value, { stream: true });
      toListener(() => listener.onText(text));
    }
    toListener(() => listener.onClosed(new Error("the stream ended")));
  };
  const connection = connect(
    (frontEnds) => void serve(frontEnds).catch(() => connection.reset()),
    (error) => listener.onClosed(error),
  );
  onTraffic();
  return {
    write(text) {
      onTraffic();
      connection.toNode(() => connection.signal.aborted || upload?.enqueue(utf8Bytes(text)));
    },
    end: () => connection.toNode(() => connection.signal.aborted || upload?.close()),
    destroy() {
      cancelIdleTimer();
      connection.close();
    },
  };
}
