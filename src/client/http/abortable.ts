/** Enforces the signal of a request, because a custom or wrapped `fetch` may ignore it. */
import { web } from "../../base/web-globals";
import type { HttpResponse, Transport } from "./transport";

/** Makes the requests of `transport`, and the bodies of their responses, fail when aborted. */
export function abortable(transport: Transport): Transport {
  return (url, request) => {
    const { signal } = request;
    const sent = transport(url, request).then((response) => {
      // An unread body would keep its connection open.
      if (signal.aborted) response.body?.cancel().catch(() => {});
      return new AbortableResponse(response, signal);
    });
    return untilAborted(sent, signal);
  };
}

/** Settles as `pending` does, or rejects as soon as `signal` is aborted. */
export function untilAborted<Result>(
  pending: Promise<Result>,
  signal: AbortSignal,
): Promise<Result> {
  return new Promise((resolve, reject) => {
    const abort = () => reject(signal.reason);
    const stopListening = () => signal.removeEventListener("abort", abort);
    pending.then(resolve, reject);
    pending.then(stopListening, stopListening);
    if (signal.aborted) abort();
    else signal.addEventListener("abort", abort);
  });
}

class AbortableResponse implements HttpResponse {
  readonly ok: boolean;
  readonly status: number;
  readonly headers: HttpResponse["headers"];
  private stream: HttpResponse["body"] = null;

  constructor(
    private readonly response: HttpResponse,
    private readonly signal: AbortSignal,
  ) {
    this.ok = response.ok;
    this.status = response.status;
    this.headers = response.headers;
  }

  get type(): string {
    return this.response.type ?? "default";
  }

  get body(): HttpResponse["body"] {
    const { body } = this.response;
    this.stream ??= body && abortableStream(body, this.signal);
    return this.stream;
  }

  text(): Promise<string> {
    return untilAborted(this.response.text(), this.signal);
  }
}

/** Relays `source` without buffering, and cancels it when `signal` is aborted. */
function abortableStream<Part>(
  source: ReadableStream<Part>,
  signal: AbortSignal,
): ReadableStream<Part> {
  // Until the first read, the source stays unlocked, so that `text` can read it instead.
  let reader: ReturnType<typeof lock> | undefined;
  const lock = () => source.getReader();
  const cancel = () => (reader ?? source).cancel().catch(() => {});
  if (signal.aborted) void cancel();
  else signal.addEventListener("abort", cancel);
  return new web.ReadableStream<Part>(
    {
      async pull(controller) {
        reader ??= lock();
        // A cancellation ends this read as if the body were complete.
        const part = await reader.read();
        if (signal.aborted) controller.error(signal.reason);
        else if (part.done) controller.close();
        else controller.enqueue(part.value);
      },
      cancel: () => void cancel(),
    },
    { highWaterMark: 0 },
  );
}
