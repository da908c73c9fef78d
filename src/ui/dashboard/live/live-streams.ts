/** The streams from the nodes. Tabs that subscribe to the same topic share one stream. */
import type { LiveAnswer, WatchedRevision } from "../../../client/index";
import { attempt, createPageClient } from "./clients";

/** A stream of the node at `origin`: its live samples, or the changes of some keys. */
export type Topic = { readonly origin: string } & (
  | { readonly kind: "live" }
  | {
      readonly kind: "watch";
      readonly prefix: readonly string[];
      readonly from: number | undefined;
    }
);
interface Events {
  readonly live: LiveAnswer;
  readonly watch: WatchedRevision;
}

/** Receives each event of a stream, and null at its end. */
export type Listener<Event = unknown> = (event: Event | null) => void;

interface Stream {
  readonly aborter: AbortController;
  readonly listeners: Set<Listener>;
}

/** Opens a stream for its first listener, and closes it after its last one. */
export class LiveStreams {
  private readonly streams = new Map<string, Stream>();

  /** Listens until the returned function is called, or until the stream ends. */
  listen(topic: Topic, token: string, listener: Listener): () => void {
    // Tabs may have different accounts.
    const name = JSON.stringify([topic, token]);
    const stream = this.streams.get(name) ?? this.open(name, topic, token);
    stream.listeners.add(listener);
    return () => {
      const isLast = stream.listeners.delete(listener) && stream.listeners.size === 0;
      if (isLast) this.close(name, stream);
    };
  }

  private open(name: string, topic: Topic, token: string): Stream {
    const stream: Stream = { aborter: new AbortController(), listeners: new Set() };
    this.streams.set(name, stream);
    const emit = (event: unknown) => {
      for (const listener of [...stream.listeners]) listener(event);
    };
    const forward = async () => {
      for await (const event of openEvents(topic, token, stream.aborter)) emit(event);
    };
    void attempt(forward()).finally(() => {
      this.close(name, stream);
      emit(null);
      stream.listeners.clear();
    });
    return stream;
  }

  private close(name: string, stream: Stream): void {
    stream.aborter.abort();
    if (this.streams.get(name) === stream) this.streams.delete(name);
  }
}

/** Ends when the connection is lost, because the tabs decide when and where to reconnect. */
function openEvents(topic: Topic, token: string, aborter: AbortController): AsyncIterable<unknown> {
  // A `JsonText` would lose its class on the way from the worker to a tab.
  const client = createPageClient([topic.origin], { token, readJson: JSON.parse });
  const options = { signal: aborter.signal, onLost: () => aborter.abort() };
  if (topic.kind === "live") return client.inspection.followLive(options);
  return client.watch({ ...options, prefix: topic.prefix, from: topic.from, progress: true });
}

/** The streams, opened with the account of this tab. */
export interface SharedStreams {
  listen<Kind extends Topic["kind"]>(
    topic: Topic & { readonly kind: Kind },
    listener: Listener<Events[Kind]>,
  ): () => void;
}

/** From a tab to the shared worker. A null `topic` ends the subscription. */
export interface Subscription {
  readonly id: number;
  readonly topic: Topic | null;
  readonly token: string;
}
/** From the shared worker to a tab. */
export interface Delivery {
  readonly id: number;
  readonly event: unknown;
}

/**
 * Shares streams between tabs through a worker, because a browser allows only six connections per
 * host. Without shared workers, as on some phones, each tab opens its own streams.
 */
export function sharedStreams(workerUrl: string, currentToken: () => string): SharedStreams {
  if (!("SharedWorker" in globalThis)) {
    const streams = new LiveStreams();
    return {
      listen: (topic, listener) => streams.listen(topic, currentToken(), listener as Listener),
    };
  }
  const { port } = new SharedWorker(workerUrl);
  const listeners = new Map<number, Listener>();
  const post = (subscription: Subscription) => port.postMessage(subscription);
  port.addEventListener("message", ({ data: { event, id } }: MessageEvent<Delivery>) => {
    listeners.get(id)?.(event);
  });
  port.start();
  let lastId = 0;
  return {
    listen: (topic, listener) => {
      const id = ++lastId;
      listeners.set(id, listener as Listener);
      post({ id, topic, token: currentToken() });
      return () => {
        if (listeners.delete(id)) post({ id, topic: null, token: "" });
      };
    },
  };
}
