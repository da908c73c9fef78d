/**
 * The nodes' live streams: one for each node, however many tabs listen. Read by `fetch`, because an
 * `EventSource` cannot say who listens.
 */
import type { Live } from "../answers";
import { eventsIn, type ServerEvent } from "../view/server-events";

/** What a tab hears of a stream: its next event, or null at its end. */
export type Listener<Told = unknown> = (told: Told | null) => void;
/** The events that have something for the page. */
const EVENTS: readonly string[] = ["live", "change", "progress"];

/** What a stream is asked for with. */
export type Headers = Readonly<Record<string, string>>;

interface Stream {
  readonly aborter: AbortController;
  readonly listeners: Set<Listener>;
}

/** Opens a stream for its first listener, and closes it after its last one. */
export class LiveStreams {
  private readonly streams = new Map<string, Stream>();

  /** Listens until the returned function is called, or until the stream ends. */
  listen<Told = Live>(url: string, given: Listener<Told>, headers: Headers = {}): () => void {
    // The URL says what is told.
    const listener = given as Listener;
    // Tabs may have different accounts.
    const name = JSON.stringify([url, headers]);
    const stream = this.streams.get(name) ?? this.open(name, url, headers);
    stream.listeners.add(listener);
    return () => {
      const isLast = stream.listeners.delete(listener) && stream.listeners.size === 0;
      if (isLast) this.close(name, stream);
    };
  }

  private open(name: string, url: string, headers: Headers): Stream {
    const stream: Stream = { aborter: new AbortController(), listeners: new Set() };
    this.streams.set(name, stream);
    const tell = (told: unknown) => {
      for (const listener of [...stream.listeners]) listener(told);
    };
    const { signal } = stream.aborter;
    void readEvents(url, { headers, signal }, ({ data, name: event }) => {
      if (EVENTS.includes(event)) tell(JSON.parse(data));
    }).then(() => {
      this.close(name, stream);
      tell(null);
      stream.listeners.clear();
    });
    return stream;
  }

  private close(name: string, stream: Stream): void {
    stream.aborter.abort();
    if (this.streams.get(name) === stream) this.streams.delete(name);
  }
}

/** Resolves when the stream has ended, for whatever reason: the pages know when to try again. */
async function readEvents(
  url: string,
  asked: { readonly headers: Headers; readonly signal: AbortSignal },
  tell: (event: ServerEvent) => void,
): Promise<void> {
  try {
    const headers = { ...asked.headers, Accept: "text/event-stream" };
    const { body, ok } = await fetch(url, { ...asked, headers, cache: "no-store" });
    if (!ok || body === null) return;
    const reader = body.getReader();
    const utf8 = new TextDecoder();
    let text = "";
    for (;;) {
      const { done, value } = await reader.read();
      if (done) return;
      const { events, rest } = eventsIn(text + utf8.decode(value, { stream: true }));
      text = rest;
      for (const event of events) tell(event);
    }
  } catch {
    // The connection broke, or nobody listens any more.
  }
}

/** The same, asked for as the visitor of the tab. */
export interface SharedStreams {
  listen<Told = Live>(url: string, listener: Listener<Told>): () => void;
}

/** From a tab to the shared worker. */
export interface Wish {
  readonly url: string;
  readonly headers: Headers;
  readonly isWanted: boolean;
}
/** From the shared worker to a tab. */
export interface News {
  readonly url: string;
  readonly told: unknown;
}

/**
 * The streams of the worker that all tabs share: a browser allows six connections to a host. Where
 * there are no shared workers, as on some phones, the tab has streams of its own.
 */
export function sharedStreams(workerUrl: string, headersNow: () => Headers): SharedStreams {
  if (!("SharedWorker" in globalThis)) {
    const streams = new LiveStreams();
    return { listen: (url, listener) => streams.listen(url, listener, headersNow()) };
  }
  const { port } = new SharedWorker(workerUrl);
  const listeners = new Map<string, Listener>();
  const wish = (wish: Wish) => port.postMessage(wish);
  port.addEventListener("message", ({ data: { told, url } }: MessageEvent<News>) => {
    listeners.get(url)?.(told);
  });
  port.start();
  return {
    listen: <Told = Live>(url: string, listener: Listener<Told>) => {
      listeners.set(url, listener as Listener);
      wish({ url, headers: headersNow(), isWanted: true });
      return () => {
        if (listeners.delete(url)) wish({ url, headers: {}, isWanted: false });
      };
    },
  };
}
