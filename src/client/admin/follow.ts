/**
 * Streams the state machine transitions of a node and reconnects when the stream breaks. On the
 * same node it resumes after the last transition. On another node it resumes from that time.
 */

import type { Calls } from "../calls/calls";
import type { CallOptions } from "../http/call";
import type { Transition } from "../model/responses";
import { isTransition } from "../model/responses";
import { type EventStream, readWithReconnect } from "../streams/event-stream";

export interface FollowOptions extends CallOptions {
  /**
   * Filters by machine (`raft`, `replicator/2`) or by kind (`replicator`). Default: all machines.
   */
  readonly machine?: string | undefined;
  /** The first sequence number to read from the first node. Default: the oldest retained. */
  readonly from?: number | undefined;
}

/** An event yielded by `inspection.follow`. */
export type Followed =
  | { readonly kind: "opened"; readonly endpoint: string; readonly node: number }
  | { readonly kind: "transition"; readonly endpoint: string; readonly transition: Transition }
  /** The transitions starting at `from` were dropped. The stream continues at `first_seq`. */
  | {
      readonly kind: "gap";
      readonly endpoint: string;
      readonly from: number;
      readonly first_seq: number;
    }
  /** The stream broke or could not be opened in time. The client reconnects. */
  | { readonly kind: "lost"; readonly endpoint: string | null; readonly reason: string };

/** Yields events until the signal is aborted. Throws a `ClientError` on a permanent failure. */
export function follow(
  calls: Calls,
  { from, machine, signal, timeoutMs }: FollowOptions,
): AsyncGenerator<Followed, void, undefined> {
  const cursors = new Cursors(from ?? null);
  const bounds = { signal, timeoutMs };
  return readWithReconnect<Followed>(calls, bounds, {
    read: (stream) => readTransitions(stream, cursors),
    buildRequest: ({ endpoint }) => cursors.buildRequest(endpoint, machine),
    describeLoss: (reason, endpoint) => ({ kind: "lost", endpoint, reason }),
  });
}

/** Yields the events of one stream, and returns why it closed. */
async function* readTransitions(
  stream: EventStream,
  cursors: Cursors,
): AsyncGenerator<Followed, string, undefined> {
  const { endpoint, node } = stream;
  const isNew = cursors.newTransitionFilter(endpoint);
  try {
    yield { kind: "opened", endpoint, node };
    for await (const { data, event } of stream.events()) {
      if (event === "transition") {
        const transition: Transition = JSON.parse(data);
        if (!isTransition(transition)) return "the stream has an event of an unexpected shape";
        cursors.record(endpoint, transition);
        if (isNew(transition)) yield { kind: "transition", endpoint, transition };
      } else if (event === "gap") {
        yield { kind: "gap", endpoint, ...JSON.parse(data) };
      } else if (event === "end") {
        return JSON.parse(data).says;
      }
    }
    return stream.reason;
  } finally {
    stream.close();
  }
}

/** The last sequence number received from each endpoint. */
class Cursors {
  private readonly last = new Map<string, number>();
  /** The time of the latest transition received from any node. */
  private wallMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly from: number | null) {}

  buildRequest(endpoint: string, machine: string | undefined) {
    const query = new URLSearchParams();
    if (machine !== undefined) query.set("machine", machine);
    if (this.from !== null && this.last.size === 0) query.set("from", `${this.from}`);
    const last = this.last.get(endpoint);
    return {
      path: `/v1/inspect/transitions?${query}`,
      ...(last !== undefined && { headers: { "last-event-id": `${last}` } }),
    };
  }

  /** Returns a filter that skips a new node's transitions from before the failover. */
  newTransitionFilter(endpoint: string): (transition: Transition) => boolean {
    const sinceMs = this.last.has(endpoint) ? Number.NEGATIVE_INFINITY : this.wallMs;
    return ({ wall_ms }) => wall_ms > sinceMs;
  }

  record(endpoint: string, { seq, wall_ms }: Transition): void {
    this.last.set(endpoint, seq);
    this.wallMs = Math.max(this.wallMs, wall_ms);
  }
}
