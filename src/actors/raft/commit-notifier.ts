/**
 * Notifies followers of commits, so that their watches, stale reads and forwarded transactions do
 * not wait for a heartbeat. Every AppendEntries carries the commit index, so a notification is just
 * an empty one. After a commit, the leader notifies each follower that lacks the index:
 *
 *     the follower has watches    at once, because a delay would add to their latency
 *     the leader is idle          at once
 *     it is busy, or writes wait  after a short *window*, unless the next batch is sent first
 *
 * The leader is *busy* if its last batch followed the previous commit within that window.
 */
import type { RaftContext } from "../../machines/raft/types";
import type { LogIndex, NodeId } from "../../model/types";
import type { Clock } from "../runtime/clock";

/** The window is as long as the last commit took, within these bounds, so it widens under load. */
const WINDOW_MS_MIN = 2;
const WINDOW_MS_MAX = 10;

export interface CommitNotifierOptions {
  readonly clock: Clock;
  context(): RaftContext;
  /** Whether another batch is about to be appended. */
  hasWaitingWrites(): boolean;
  /** Steps the machine, which sends the notification. */
  send(peer: NodeId): void;
}

export class CommitNotifier {
  readonly #options: CommitNotifierOptions;
  /** The commit index last sent to each peer in this term. A heartbeat makes up for a loss. */
  readonly #sentCommit = new Map<NodeId, LogIndex>();
  /** The peers whose last acknowledgment reported watches. */
  readonly #peersWithWatches = new Set<NodeId>();
  #appendedAtMs = 0;
  #committedAtMs = Number.NEGATIVE_INFINITY;
  #windowMs = WINDOW_MS_MIN;
  #isBusy = false;
  #timer: unknown = null;

  constructor(options: CommitNotifierOptions) {
    this.#options = options;
  }

  onSent(peer: NodeId, leaderCommit: LogIndex): void {
    this.#sentCommit.set(peer, leaderCommit);
  }

  onAcknowledged(peer: NodeId, hasWatches: boolean): void {
    if (hasWatches) this.#peersWithWatches.add(peer);
    else this.#peersWithWatches.delete(peer);
  }

  onAppended(): void {
    this.#appendedAtMs = this.#options.clock.nowMs();
    this.#isBusy = this.#appendedAtMs - this.#committedAtMs < this.#windowMs;
    // The new entries carry the commit index.
    this.#cancelTimer();
  }

  onCommitted(): void {
    this.#committedAtMs = this.#options.clock.nowMs();
    const commitMs = this.#committedAtMs - this.#appendedAtMs;
    this.#windowMs = Math.min(Math.max(commitMs, WINDOW_MS_MIN), WINDOW_MS_MAX);
    for (const peer of this.#peersWithWatches) this.notify(peer);
    if (this.#isBusy) this.#notifyLater();
    else this.#notifyAll();
  }

  onSteppedDown(): void {
    this.#sentCommit.clear();
    this.#peersWithWatches.clear();
    this.#cancelTimer();
  }

  /** Notifies one peer now, even under load, unless it already has the commit index. */
  notify(peer: NodeId): void {
    const { commitIndex, leadership } = this.#options.context();
    if (!leadership?.progress.has(peer) || commitIndex <= (this.#sentCommit.get(peer) ?? 0)) return;
    this.#sentCommit.set(peer, commitIndex);
    this.#options.send(peer);
  }

  stop(): void {
    this.#cancelTimer();
  }

  #notifyAll(): void {
    const { context, hasWaitingWrites } = this.#options;
    if (hasWaitingWrites()) this.#notifyLater();
    else for (const peer of context().leadership?.progress.keys() ?? []) this.notify(peer);
  }

  #notifyLater(): void {
    this.#timer ??= this.#options.clock.setTimeout(() => {
      this.#timer = null;
      this.#notifyAll();
    }, this.#windowMs);
  }

  #cancelTimer(): void {
    if (this.#timer === null) return;
    this.#options.clock.clearTimeout(this.#timer);
    this.#timer = null;
  }
}
