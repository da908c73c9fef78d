/** What all requests on a queue share. The nodes have its rules; see `model/queue`. */
import type { EventSourceMessage } from "eventsource-parser";
import type { Calls } from "../calls/calls";
import type { Lease } from "../coordination/renewed-lease";
import type { CallOptions } from "../http/call";
import type { KeyCalls } from "../keys/key-calls";
import { explainOldNode } from "../keys/old-nodes";
import type { EventOptions } from "../model/events";
import {
  type EventStream,
  type LossListener,
  type ReconnectOptions,
  readWithReconnect,
} from "../streams/event-stream";
import type { SuspectPermit } from "./suspect-permit";

/** What the queues of a client use of it. */
export interface QueueClient {
  readonly calls: Calls;
  readonly keyCalls: KeyCalls;
  readonly lease: (options: LeaseOptions) => Promise<Lease>;
  readonly suspectPermit: SuspectPermit;
}
type LeaseOptions = CallOptions & EventOptions & { readonly ttlMs?: number | undefined };

/** One queue of a client. */
export interface QueueRef extends QueueClient {
  /** It includes the prefix of any namespace. */
  readonly name: string;
}

interface SubscribeOptions extends ReconnectOptions, LossListener {
  /** Returns the fields of the subscription. It is called whenever one is sent. */
  readonly fields: () => object;
  /** Called at each start on a connection. Events may have been missed before it. */
  readonly onOpened?: () => void;
}

/** Yields the events of a subscription until the signal is aborted, and reconnects if it breaks. */
export async function* subscribe(
  { calls, name }: QueueRef,
  { fields, onOpened, ...options }: SubscribeOptions,
): AsyncGenerator<EventSourceMessage, void, undefined> {
  const members = () => JSON.stringify({ ...fields(), queue: name }).slice(1, -1);
  const topic = { from: null, isLock: false, followsState: true, members, onOpened };
  async function* read(stream: EventStream): AsyncGenerator<EventSourceMessage, string, undefined> {
    for await (const event of stream.events()) {
      if (event.event === "end") return Object(calls.readJson(event.data)).says;
      yield event;
    }
    return stream.reason;
  }
  try {
    yield* readWithReconnect(calls.fork(), options, {
      hasTopic: true,
      isBoundToCluster: true,
      buildRequest: () => ({ path: "/v1/streams", topic, mustShare: true }),
      read,
    });
  } catch (error) {
    throw explainOldNode(calls, error);
  }
}
