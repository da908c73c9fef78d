/**
 * Tells watchers of the changes that this node applies. A watch is a position in the history and
 * has no queue of its own. One whose client is slow reads the history as soon as the client has
 * room again; one that has kept up is found by the key of a change.
 */
import { overloaded, type RequestError } from "../../model/errors";
import { WATCH_PROGRESS_MS, WATCH_STALL_MS } from "../../model/limits";
import { isWithin } from "../../model/txn";
import { type Revision, revision } from "../../model/types";
import type { Watch, WatchMessage, WatchRequest, WatchSink } from "../../model/watch";
import type { KvProjection } from "../../store/kv/kv-projection";
import type { Clock } from "../clock";
import type { ReplicationLag } from "../health/replication-lag";
import { every, type Interval, type Module } from "../module";
import type { RaftHost } from "../raft-host";
import { WatchIndex } from "./watch-index";
import { WatchMessages } from "./watch-messages";

export const defaultWatchLimits = {
  /** Watches on this node. Further ones are rejected with `overloaded`. */
  watchesMax: 100_000,
  /** Changes in one message, and changes that a lagging watch reads in a row. */
  watchMessageChanges: 1000,
  /** Keys and values in one message. A single change always fits. */
  watchMessageBytes: 1024 * 1024,
  /** Messages sent, changes scanned and KiB read before other work gets a turn. */
  watchWorkPerTurn: 5000,
  watchProgressMs: WATCH_PROGRESS_MS,
  watchStallMs: WATCH_STALL_MS,
};
export type WatchLimits = Readonly<typeof defaultWatchLimits>;

export interface WatchesOptions {
  readonly clock: Clock;
  readonly limits: WatchLimits;
  readonly projection: Pick<KvProjection, "changes" | "revision">;
  /** Whether a leader is heard: without one this copy may be old, so clients go elsewhere. */
  readonly host: Pick<RaftHost, "isLed">;
  /** Whether this node lags behind the leader. It then sends no progress and ends its watches. */
  readonly lag: Pick<ReplicationLag, "isLagging">;
}

interface Watcher extends Pick<WatchRequest, "spans" | "wantsPrevious"> {
  readonly sink: WatchSink;
  /**
   * `current` hears of changes as they are applied, `behind` walks the history, and `full` will do
   * so once its sink has room.
   */
  state: "current" | "behind" | "full" | "over";
  /** Nothing before this revision is told. It counts on only while the watch is not current. */
  next: Revision;
  /** How many changes of `next` were looked at. */
  looked: number;
  /** Whether a part of `next` was told, so that the last part must be told as such. */
  isWithinRevision: boolean;
  /** Whether it is to be told how far it has come once it has caught up. */
  isProgressDue: boolean;
  fullSinceMs: number;
}

export class Watches implements Module {
  /** The number of open watches. */
  count = 0;
  readonly #options: WatchesOptions;
  readonly #watchers = new Set<Watcher>();
  readonly #index = new WatchIndex<Watcher>();
  readonly #behind = new Set<Watcher>();
  /** Changes before this place have found their watches, and those of this revision. */
  readonly #seen = { place: 0, revision: revision(0) };
  /** Where the changes of the present revision stand, by the watches that they are for. */
  #found = new Map<Watcher, number[]>();
  /** Messages of this turn to those that are current. */
  #told = 0;
  #isWalkDue = false;
  /** Sends each watcher the current revision regularly, so that a broken connection shows. */
  readonly #interval: Interval;

  constructor(options: WatchesOptions) {
    this.#options = options;
    this.#interval = every(options.clock, options.limits.watchProgressMs, () => {
      for (const watcher of this.#watchers) this.#review(watcher);
    });
  }

  /** `next`: the first revision that is told. */
  add(
    { spans, wantsPrevious }: WatchRequest,
    next: Revision,
    sink: WatchSink,
  ): Watch | RequestError {
    const { watchesMax } = this.#options.limits;
    if (this.count >= watchesMax) {
      return overloaded(`this node has ${watchesMax} watches, the most that it takes`, null);
    }
    const watcher: Watcher = {
      spans,
      wantsPrevious,
      sink,
      state: "behind",
      next,
      looked: 0,
      isWithinRevision: false,
      isProgressDue: true,
      fullSinceMs: 0,
    };
    if (this.count++ === 0) {
      this.#noteSeen();
      this.#interval.start();
    }
    this.#watchers.add(watcher);
    this.#index.add(watcher, spans);
    this.#fallBehind(watcher, next);
    return {
      resume: () => {
        if (watcher.state === "full") this.#fallBehind(watcher, watcher.next);
      },
      tellProgress: () => this.#askForProgress(watcher),
      cancel: () => this.#remove(watcher),
    };
  }

  onEntryApplied(): void {
    if (this.count === 0) return;
    const { changes, revision } = this.#options.projection;
    const { end } = changes;
    for (let { place } = this.#seen; place < end; place++) {
      this.#index.find(changes.keyAt(place), (watcher) => {
        if (watcher.state !== "current" || revision < watcher.next) return;
        const found = this.#found.get(watcher);
        if (found === undefined) this.#found.set(watcher, [place]);
        else if (found.at(-1) !== place) found.push(place);
      });
    }
    this.#noteSeen();
    if (this.#found.size === 0) return;
    const found = this.#found;
    this.#found = new Map();
    this.#tellCurrent(found);
  }

  /** A snapshot has replaced the state: its history may begin later than some watches have come. */
  onReplaced(): void {
    const next = revision(this.#seen.revision + 1);
    this.#noteSeen();
    for (const watcher of this.#watchers) {
      if (watcher.state === "current") this.#fallBehind(watcher, next);
    }
  }

  stop(): void {
    for (const watcher of this.#watchers) {
      this.#end(watcher, { kind: "end", reason: "shutting_down" });
    }
  }

  #noteSeen(): void {
    const { changes, revision } = this.#options.projection;
    this.#seen.place = changes.end;
    this.#seen.revision = revision;
  }

  /** What is too much for one message, or for one turn, is told by a walk. */
  #tellCurrent(found: ReadonlyMap<Watcher, readonly number[]>): void {
    const { limits } = this.#options;
    const { revision } = this.#seen;
    const messages = this.#makeMessages();
    for (const [watcher, places] of found) {
      // Another one's client may have cancelled it just now.
      if (watcher.state !== "current") continue;
      const { wantsPrevious } = watcher;
      const isShort = places.length <= limits.watchMessageChanges;
      const message = isShort
        ? messages.of({ revision, places, wantsPrevious, isLast: true })
        : null;
      if (message === null || message.more || ++this.#told > limits.watchWorkPerTurn) {
        this.#fallBehind(watcher, revision);
      } else {
        watcher.next = nextOf(revision);
        this.#tell(watcher, message);
      }
    }
    // It also ends the count of this turn's messages.
    this.#walkSoon();
  }

  #tell(watcher: Watcher, message: WatchMessage): void {
    if (watcher.sink(message) || watcher.state === "over") return;
    this.#behind.delete(watcher);
    watcher.state = "full";
    watcher.fullSinceMs = this.#options.clock.nowMs();
  }

  #fallBehind(watcher: Watcher, next: Revision): void {
    if (next > watcher.next) watcher.next = next;
    watcher.state = "behind";
    this.#behind.add(watcher);
    this.#walkSoon();
  }

  #walkSoon(): void {
    if (this.#isWalkDue) return;
    this.#isWalkDue = true;
    this.#options.clock.defer(() => {
      this.#isWalkDue = false;
      this.#told = 0;
      this.#walkAll();
    });
  }

  /** Those that are behind take turns, for as much work as fits into a turn of the loop. */
  #walkAll(): void {
    const { watchWorkPerTurn } = this.#options.limits;
    const messages = this.#makeMessages();
    let looked = 0;
    for (const watcher of this.#behind) {
      if (looked + messages.bytes / 1024 >= watchWorkPerTurn) break;
      looked += 1 + this.#walk(watcher, messages);
      if (this.#behind.delete(watcher)) this.#behind.add(watcher);
    }
    if (this.#behind.size > 0) this.#walkSoon();
  }

  /** Tells one watch some of what it has missed; answers how many changes were looked at. */
  #walk(watcher: Watcher, messages: WatchMessages): number {
    const { limits, projection } = this.#options;
    const { changes } = projection;
    const { oldestRevision: compactedRevision } = changes;
    if (watcher.next < compactedRevision) {
      this.#end(watcher, { kind: "end", reason: "compacted", compactedRevision });
      return 0;
    }
    const start = changes.find(watcher.next) + watcher.looked;
    let place = start;
    while (watcher.state === "behind" && place - start < limits.watchMessageChanges) {
      if (place === changes.end) {
        this.#catchUp(watcher);
        break;
      }
      place = this.#tellNext(watcher, place, messages);
    }
    return place - start;
  }

  /** Tells what is left of the revision at `start`, or a part of it; answers where it ended. */
  #tellNext(watcher: Watcher, start: number, messages: WatchMessages): number {
    const { limits, projection } = this.#options;
    const { changes } = projection;
    const { spans, wantsPrevious } = watcher;
    const revision = changes.revisionAt(start);
    const isOfRevision = (at: number) => at < changes.end && changes.revisionAt(at) === revision;
    const places: number[] = [];
    let end = start;
    for (; isOfRevision(end) && end - start < limits.watchMessageChanges; end++) {
      const key = changes.keyAt(end);
      if (spans.some((span) => isWithin(key, span))) places.push(end);
    }
    const isLast = !isOfRevision(end);
    const message = messages.of({ revision, places, wantsPrevious, isLast });
    end = places[message.changes.length] ?? end;
    const isTold = places.length > 0 || (watcher.isWithinRevision && !message.more);
    watcher.isWithinRevision = message.more && (isTold || watcher.isWithinRevision);
    watcher.next = message.more ? revision : nextOf(revision);
    watcher.looked = message.more ? watcher.looked + end - start : 0;
    if (isTold) this.#tell(watcher, message);
    return end;
  }

  #catchUp(watcher: Watcher): void {
    const { revision } = this.#options.projection;
    watcher.state = "current";
    this.#behind.delete(watcher);
    // One that begins with a later revision has not heard everything up to this one.
    if (!watcher.isProgressDue || watcher.next > nextOf(revision)) return;
    if (this.#options.lag.isLagging) return;
    watcher.isProgressDue = false;
    watcher.next = nextOf(revision);
    this.#tell(watcher, { kind: "progress", revision });
  }

  #review(watcher: Watcher): void {
    const { clock, host, lag, limits } = this.#options;
    if (watcher.state === "full" && clock.nowMs() - watcher.fullSinceMs >= limits.watchStallMs) {
      this.#end(watcher, { kind: "end", reason: "too_slow" });
    } else if (lag.isLagging) {
      this.#end(watcher, { kind: "end", reason: "lagging" });
    } else if (watcher.state === "current" && host.isLed) {
      this.#askForProgress(watcher);
    }
  }

  #askForProgress(watcher: Watcher): void {
    watcher.isProgressDue = true;
    if (watcher.state === "current") this.#fallBehind(watcher, nextOf(this.#seen.revision));
  }

  #end(watcher: Watcher, message: WatchMessage): void {
    this.#remove(watcher);
    watcher.sink(message);
  }

  #remove(watcher: Watcher): void {
    if (!this.#watchers.delete(watcher)) return;
    watcher.state = "over";
    this.#behind.delete(watcher);
    this.#index.remove(watcher, watcher.spans);
    if (--this.count === 0) this.#interval.stop();
  }

  #makeMessages(): WatchMessages {
    const { limits, projection } = this.#options;
    return new WatchMessages(projection.changes, limits.watchMessageBytes);
  }
}

const nextOf = (at: Revision): Revision => revision(at + 1);
