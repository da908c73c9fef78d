/**
 * Manages the clients of the observability streams. Events are not queued per watcher. Each watcher
 * reads a shared history through a cursor, and its stream is closed if the cursor falls out of that
 * history.
 */
import type { Clock } from "../actors/runtime/clock";

/** Interval between heartbeats on an idle stream. */
export const WATCHER_HEARTBEAT_MS = 5_000;

/** Why a stream ends. */
export type StreamEnd = "too_slow" | "shutting_down" | "forbidden";

/** A message for a watcher. */
export type WatcherMessage =
  | { readonly kind: "event"; readonly event: string; readonly id?: number; readonly data: string }
  /** A heartbeat. */
  | { readonly kind: "beat" }
  /** The final message of a stream. */
  | { readonly kind: "end"; readonly code: StreamEnd; readonly says: string };

/** A watcher's position in a stream. */
export interface WatcherCursor {
  /** Returns the messages since the last call. */
  take(): readonly WatcherMessage[];
  /** Whether the next message is no longer retained. If so, `take` returns only an `end`. */
  readonly isLost: boolean;
  /** Called once, when the watcher disconnects. */
  leave?(): void;
}

export interface Subscription extends Omit<WatcherCursor, "leave"> {
  cancel(): void;
}

interface Watcher {
  readonly onAvailable: () => void;
  isHeartbeatDue: boolean;
  isEnding: boolean;
}

export class Watchers {
  readonly #clock: Clock;
  readonly #watchers = new Set<Watcher>();
  #heartbeatTimer: unknown = null;
  #isNotifyScheduled = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `onAvailable` is called when `take` may have new messages. */
  add(createCursor: () => WatcherCursor, onAvailable: () => void): Subscription {
    const cursor = createCursor();
    const watcher: Watcher = { onAvailable, isHeartbeatDue: false, isEnding: false };
    this.#watchers.add(watcher);
    this.#heartbeatTimer ??= this.#scheduleHeartbeat();
    return {
      get isLost() {
        return cursor.isLost;
      },
      take: () => takeMessages(watcher, cursor),
      cancel: () => {
        if (!this.#watchers.delete(watcher)) return;
        cursor.leave?.();
        if (this.#watchers.size > 0) return;
        this.#clock.clearTimeout(this.#heartbeatTimer);
        this.#heartbeatTimer = null;
      },
    };
  }

  /** Notifies all watchers at the end of this event loop iteration. */
  scheduleNotify(): void {
    if (this.#isNotifyScheduled || this.#watchers.size === 0) return;
    this.#isNotifyScheduled = true;
    this.#clock.defer(() => {
      this.#isNotifyScheduled = false;
      for (const { onAvailable } of this.#watchers) onAvailable();
    });
  }

  /** Closes all streams when the node stops. */
  end(): void {
    for (const watcher of [...this.#watchers]) {
      watcher.isEnding = true;
      watcher.onAvailable();
    }
  }

  #scheduleHeartbeat(): unknown {
    return this.#clock.setTimeout(() => {
      for (const watcher of this.#watchers) {
        watcher.isHeartbeatDue = true;
        watcher.onAvailable();
      }
      this.#heartbeatTimer = this.#watchers.size > 0 ? this.#scheduleHeartbeat() : null;
    }, WATCHER_HEARTBEAT_MS);
  }
}

function takeMessages(watcher: Watcher, cursor: WatcherCursor): readonly WatcherMessage[] {
  const messages = cursor.take();
  const isHeartbeatDue = watcher.isHeartbeatDue && messages.length === 0;
  watcher.isHeartbeatDue = false;
  if (watcher.isEnding) {
    const says = "this node is shutting down; use another node";
    return [...messages, { kind: "end", code: "shutting_down", says }];
  }
  return isHeartbeatDue ? [{ kind: "beat" }] : messages;
}
