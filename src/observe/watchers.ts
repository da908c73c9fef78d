/**
 * Clients that follow what happens, as streams. Nothing is queued for a watcher: it has a place in
 * what is kept, takes what comes after it when it can, and is ended when its place is gone.
 */
import type { Clock } from "../actors/clock";
import { overloaded } from "../model/errors";

/** Watchers of a node at a time, of every kind. */
export const WATCHERS_MAX = 64;
/** A watcher gets something at least so often, to know that the node lives. **Units**: ms. */
export const BEAT_MS = 5_000;

/** Why a stream ends. */
export type StreamEnd = "too_slow" | "shutting_down" | "forbidden";

/** One thing to tell a watcher. */
export type Said =
  | { readonly kind: "event"; readonly event: string; readonly id?: number; readonly data: string }
  /** A sign of life. */
  | { readonly kind: "beat" }
  /** The last thing. */
  | { readonly kind: "end"; readonly code: StreamEnd; readonly says: string };

/** A watcher's position. */
export interface Place {
  /** What is new since the last call. */
  take(): readonly Said[];
  /** What comes next is not kept any more: `take` would only tell the end. */
  readonly isLost: boolean;
  /** Called once, when the watcher is gone. */
  leave?(): void;
}

export interface Subscription extends Omit<Place, "leave"> {
  cancel(): void;
}

interface Watcher {
  readonly onNews: () => void;
  isBeatDue: boolean;
  isEnding: boolean;
}

export class Watchers {
  readonly #clock: Clock;
  readonly #watchers = new Set<Watcher>();
  #beatTimer: unknown = null;
  #areNewsDue = false;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** `onNews` is called when there may be something to take. **Errors**: `overloaded`. */
  add(placeOf: () => Place, onNews: () => void): Subscription {
    if (this.#watchers.size >= WATCHERS_MAX) {
      throw overloaded(`${WATCHERS_MAX} watchers follow this node already`, null);
    }
    const place = placeOf();
    const watcher: Watcher = { onNews, isBeatDue: false, isEnding: false };
    this.#watchers.add(watcher);
    this.#beatTimer ??= this.#beatLater();
    return {
      get isLost() {
        return place.isLost;
      },
      take: () => takeFor(watcher, place),
      cancel: () => {
        if (!this.#watchers.delete(watcher)) return;
        place.leave?.();
        if (this.#watchers.size > 0) return;
        this.#clock.clearTimeout(this.#beatTimer);
        this.#beatTimer = null;
      },
    };
  }

  /** Tells watchers of news at the end of this turn of the loop. */
  tellSoon(): void {
    if (this.#areNewsDue || this.#watchers.size === 0) return;
    this.#areNewsDue = true;
    this.#clock.defer(() => {
      this.#areNewsDue = false;
      for (const { onNews } of this.#watchers) onNews();
    });
  }

  /** Ends all streams, because the node stops. */
  end(): void {
    for (const watcher of [...this.#watchers]) {
      watcher.isEnding = true;
      watcher.onNews();
    }
  }

  #beatLater(): unknown {
    return this.#clock.setTimeout(() => {
      for (const watcher of this.#watchers) {
        watcher.isBeatDue = true;
        watcher.onNews();
      }
      this.#beatTimer = this.#watchers.size > 0 ? this.#beatLater() : null;
    }, BEAT_MS);
  }
}

function takeFor(watcher: Watcher, place: Place): readonly Said[] {
  const said = place.take();
  const isBeatDue = watcher.isBeatDue && said.length === 0;
  watcher.isBeatDue = false;
  if (watcher.isEnding) {
    const says = "this node is shutting down; ask another";
    return [...said, { kind: "end", code: "shutting_down", says }];
  }
  return isBeatDue ? [{ kind: "beat" }] : said;
}
