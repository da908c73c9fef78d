/**
 * Follows what a node's machines do, and goes on when the stream breaks: with the same node behind
 * what was heard of it last, with another one from the moment that the first fell silent.
 */
import type { CallOptions } from "./call";
import type { Calls } from "./calls";
import { type EventStream, openEvents } from "./event-stream";
import { REOPEN_MS_MAX } from "./limits";
import type { Transition } from "./responses";
import { isTransition } from "./responses";
import { pause } from "./surroundings";

export interface FollowOptions extends CallOptions {
  /** `raft`, or `replicator/2`, or `replicator` for all of a kind; all machines where absent. */
  readonly machine?: string | undefined;
  /** The first transition wanted of the node that is asked first; the oldest it keeps if absent. */
  readonly from?: number | undefined;
}

/** What one who follows is told. */
export type Followed =
  | { readonly kind: "opened"; readonly endpoint: string; readonly node: number }
  | { readonly kind: "transition"; readonly endpoint: string; readonly transition: Transition }
  /** What was between is not kept any more: it goes on with `first_seq`. */
  | {
      readonly kind: "gap";
      readonly endpoint: string;
      readonly from: number;
      readonly first_seq: number;
    }
  /** The stream broke, or nobody answered in time; it is tried again. */
  | { readonly kind: "lost"; readonly endpoint: string | null; readonly reason: string };

/** Tells until the signal is aborted. **Errors**: `ClientError` where no try will ever help. */
export async function* follow(
  calls: Calls,
  options: FollowOptions,
): AsyncGenerator<Followed, void, undefined> {
  const { endpoints, surroundings } = calls;
  const places = new Places(options.from ?? null);
  while (!options.signal?.aborted) {
    const opened = await openEvents(calls, options, ({ endpoint }) =>
      places.requestOf(endpoint, options.machine),
    );
    if (opened instanceof Error) {
      if (options.signal?.aborted) return;
      yield { kind: "lost", endpoint: null, reason: opened.message };
    } else {
      const reason = yield* hear(opened, places);
      if (options.signal?.aborted) return;
      endpoints.leave(opened.endpoint);
      yield { kind: "lost", endpoint: opened.endpoint, reason };
    }
    await pause(surroundings, surroundings.random() * REOPEN_MS_MAX, options.signal);
  }
}

/** Tells what a stream says, until it ends or nobody listens any more; answers why it ended. */
async function* hear(
  stream: EventStream,
  places: Places,
): AsyncGenerator<Followed, string, undefined> {
  const { endpoint, node } = stream;
  const isNews = places.newsOf(endpoint);
  try {
    yield { kind: "opened", endpoint, node };
    for await (const { data, event } of stream.events()) {
      if (event === "transition") {
        const transition: Transition = JSON.parse(data);
        if (!isTransition(transition)) return "it says what no node says";
        places.note(endpoint, transition);
        if (isNews(transition)) yield { kind: "transition", endpoint, transition };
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

/** How far each endpoint's own numbers have been heard. */
class Places {
  private readonly last = new Map<string, number>();
  /** When the latest happened that was heard of anybody. */
  private wallMs = Number.NEGATIVE_INFINITY;

  constructor(private readonly from: number | null) {}

  requestOf(endpoint: string, machine: string | undefined) {
    const asked = new URLSearchParams();
    if (machine !== undefined) asked.set("machine", machine);
    if (this.from !== null && this.last.size === 0) asked.set("from", `${this.from}`);
    const last = this.last.get(endpoint);
    return {
      path: `/v1/inspect/transitions?${asked}`,
      ...(last !== undefined && { headers: { "last-event-id": `${last}` } }),
    };
  }

  /** Of a node that was not asked before only what others have not lived to tell. */
  newsOf(endpoint: string): (transition: Transition) => boolean {
    const sinceMs = this.last.has(endpoint) ? Number.NEGATIVE_INFINITY : this.wallMs;
    return ({ wall_ms }) => wall_ms > sinceMs;
  }

  note(endpoint: string, { seq, wall_ms }: Transition): void {
    this.last.set(endpoint, seq);
    this.wallMs = Math.max(this.wallMs, wall_ms);
  }
}
