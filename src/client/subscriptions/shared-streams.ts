/**
 * Keeps a client's long requests, which are watches and lock waits, on a few connections. Otherwise
 * they could use up those that other calls need: a browser allows 6 per host, and Bun 256 in total.
 *
 * One long request at a time uses its own route. The others become subscriptions of
 * `POST /v1/streams`. A request cannot be changed once it is sent, so new subscriptions open a new
 * connection. At the limit, which is 2 in a browser, that one also replaces the smallest:
 *
 *     watches that start    own route    shared connections
 *     A                     A
 *     B and C               A            [B C]
 *     D                     A            [B C] [D]
 *     E                     A            [B C] [D E]
 *
 * Watches that break together reopen together, on one shared connection; see `Reopenings`.
 *
 * Nodes keep no state between requests, so this works through any load balancer.
 */

import { utf8Length } from "../../base/bytes";
import { SUBSCRIPTIONS_BYTES_MAX, SUBSCRIPTIONS_MAX } from "../../model/limits";
import type { Attempts } from "../http/attempts";
import type { Attempt, Reply } from "../http/call";
import type { Exchange } from "../http/exchange";
import { defaultRuntime } from "../http/runtime";
import { onAbort } from "../http/signals";
import { Connection } from "./connection";
import { StartQueue } from "./start-queue";
import { Subscription, type Topic } from "./subscription";

/** Connections per endpoint, not counting full ones. Merging needs one more for a moment. */
const CONNECTIONS_MAX = 4;
const CONNECTIONS_MAX_IN_BROWSER = 2;
/** The size of a request. nginx accepts 1 MiB by default, as nodes do. */
const REQUEST_BYTES_MAX = SUBSCRIPTIONS_BYTES_MAX - 1_024;
/** A connection with more is full. Two that are not full always fit in one request. */
const FULL_BYTES = REQUEST_BYTES_MAX / 2;
/** Covers `from`, `timeout` and `token`, and keeps a request below `SUBSCRIPTIONS_MAX`. */
const EXTRA_BYTES = SUBSCRIPTIONS_BYTES_MAX / SUBSCRIPTIONS_MAX;
const STREAM_STARTS_MAX = 512;
/** Each grant takes a connection for a moment. */
const GRANTS_MAX = 64;
const GRANTS_MAX_IN_BROWSER = 8;

/** All clients of a process draw on the same connections, so they share this count. */
const lockWatchesOfProcess = { count: 0 };

export class LongRequests {
  /** Paces the starts of event streams, and the lease grants of lock waiters. */
  readonly streamStarts: StartQueue;
  readonly lockGrants: StartQueue;
  /** The watches of held locks that may have a connection of their own. */
  readonly lockWatches: { count: number };
  private readonly byEndpoint = new Map<string, SharedStreams>();
  /** The signal of the request that uses its own route. That request is over once it aborts. */
  private dedicated: AbortSignal | null = null;
  /** Whether a lock uses its own route for lack of a stream. Many of them would delay renewals. */
  private isFallingBack = false;

  constructor(private readonly attempts: Attempts) {
    const { runtime } = attempts;
    // A client with its own timers belongs to a simulated process.
    const isInProcess = runtime.after === defaultRuntime.after && !runtime.isRequestScoped;
    this.lockWatches = isInProcess ? lockWatchesOfProcess : { count: 0 };
    this.streamStarts = new StartQueue(runtime, STREAM_STARTS_MAX);
    this.lockGrants = new StartQueue(
      runtime,
      runtime.pageOrigin ? GRANTS_MAX_IN_BROWSER : GRANTS_MAX,
    );
  }

  /**
   * Makes one attempt of a long request, by `sendAlone` or as a subscription. In the second case
   * the data of a successful reply is a `Subscription`. The attempt's signal must abort at its end.
   */
  send(attempt: Attempt, topic: Topic, sendAlone: () => Promise<Reply>): Promise<Reply> {
    const isDedicatedInUse = this.dedicated?.aborted === false;
    return isDedicatedInUse || topic.avoidsUrl || topic.prefersSharing
      ? this.sendShared(attempt, topic, sendAlone)
      : this.sendDedicated(attempt, topic, sendAlone);
  }

  private async sendShared(
    attempt: Attempt,
    topic: Topic,
    sendAlone: () => Promise<Reply>,
  ): Promise<Reply> {
    const reply = await this.subscribe(attempt, topic);
    if (reply === null) return sendAlone();
    // If the node accepts no further stream, one lock wait at a time uses its own route.
    const mayFallBack = topic.isLock && !topic.avoidsUrl && !this.isFallingBack;
    if (!mayFallBack || Object(reply.error).code !== "overloaded") return reply;
    this.isFallingBack = true;
    return sendAlone().finally(() => {
      this.isFallingBack = false;
    });
  }

  private async sendDedicated(
    attempt: Attempt,
    topic: Topic,
    sendAlone: () => Promise<Reply>,
  ): Promise<Reply> {
    const { signal } = attempt.exchange;
    this.dedicated = signal;
    let reply: Reply | undefined;
    try {
      reply = await sendAlone();
      return reply;
    } finally {
      // A lock wait ends with its reply, whereas a successful watch has only begun.
      const isOver = topic.isLock || reply?.response.ok !== true;
      if (isOver && this.dedicated === signal) this.dedicated = null;
    }
  }

  /** Returns null if the endpoint does not support shared streams, or the topic is too large. */
  subscribe(attempt: Attempt, topic: Topic): Promise<Reply | null> {
    const { endpoint } = attempt;
    const streams = this.byEndpoint.get(endpoint) ?? new SharedStreams(endpoint, this.attempts);
    this.byEndpoint.set(endpoint, streams);
    return streams.subscribe(attempt, topic);
  }
}

/** The connections to one endpoint. */
class SharedStreams {
  private connections: Connection[] = [];
  /** The subscriptions that need a connection. */
  private readonly waiting = new Set<Subscription>();
  private exchange: Exchange | null = null;
  private isPlanScheduled = false;
  private readonly connectionsMax: number;

  constructor(
    private readonly endpoint: string,
    private readonly attempts: Attempts,
  ) {
    const { runtime } = attempts;
    this.connectionsMax = runtime.pageOrigin ? CONNECTIONS_MAX_IN_BROWSER : CONNECTIONS_MAX;
  }

  async subscribe({ exchange, timeout }: Attempt, topic: Topic): Promise<Reply | null> {
    const { attempts, endpoint } = this;
    const bytes = utf8Length(topic.members()) + EXTRA_BYTES;
    if (bytes > FULL_BYTES || attempts.supportOf(endpoint).sharedStreams.isMissing) return null;
    const { signal } = exchange;
    this.exchange = exchange;
    exchange.isSent = true;
    return new Promise((resolve, reject) => {
      const subscription = new Subscription({
        bytes,
        endpoint,
        reject,
        resolve,
        timeout,
        topic,
        enqueue: (one) => this.enqueue(one),
        onEnded: (one) => {
          this.waiting.delete(one);
          stopListening();
        },
      });
      const stopListening = onAbort(attempts.runtime, signal, () => subscription.close());
      this.enqueue(subscription);
    });
  }

  private enqueue(subscription: Subscription): void {
    this.waiting.add(subscription);
    this.onChanged();
  }

  /** Plans in a later turn of the event loop, so that the subscriptions of this one go together. */
  private onChanged(): void {
    if (this.isPlanScheduled) return;
    this.connections = this.connections.filter(({ isClosed }) => !isClosed);
    const hasWork = this.waiting.size > 0 || this.connections.some((one) => one.isWasteful);
    if (!hasWork) return;
    this.isPlanScheduled = true;
    this.attempts.runtime.after(0, () => {
      this.isPlanScheduled = false;
      while (this.openNext());
    });
  }

  /** Opens a connection if one is needed and allowed. Returns whether it did. */
  private openNext(): boolean {
    const { attempts, endpoint, exchange } = this;
    const { cluster, runtime } = attempts;
    const open = this.connections.filter(({ isClosed, size }) => !isClosed && size > 0);
    const added: Subscription[] = [];
    let bytes = 0;
    for (const subscription of this.waiting) {
      if (bytes + subscription.bytes > REQUEST_BYTES_MAX) break;
      bytes += subscription.bytes;
      added.push(subscription);
    }
    const choice = added.length > 0 ? this.choose(open, bytes) : chooseWasteful(open);
    if (choice === null || exchange === null) return false;
    for (const subscription of added) this.waiting.delete(subscription);
    const moved = choice.merged.flatMap(({ subscriptions }) => subscriptions);
    // Failed moves have left too many connections open, so these close before the new one opens.
    if (open.filter(hasCapacity).length > this.connectionsMax + 1) {
      for (const subscription of moved) subscription.detach();
    }
    const onChanged = () => this.onChanged();
    const onEvidence = attempts.supportOf(endpoint).sharedStreams.observeRequest();
    const connection = new Connection(
      { clusterId: cluster.id, endpoint, exchange, onChanged, onEvidence, runtime },
      [...moved, ...added],
    );
    connection.cost = choice.cost;
    this.connections.push(connection);
    return true;
  }

  /**
   * Selects the connections to merge with new subscriptions of `addedBytes`, smallest first.
   * Returns null if these have to wait. Beyond what the limit requires, a connection is merged when
   * rebuilding the smaller ones has cost as much as moving it, so large ones rarely move.
   */
  private choose(open: readonly Connection[], addedBytes: number): Choice | null {
    const candidates = open.filter(hasCapacity).sort((one, other) => one.size - other.size);
    const merged: Connection[] = [];
    let bytes = addedBytes;
    let size = 0;
    let cost = 0;
    const isOverLimit = () =>
      bytes <= FULL_BYTES && candidates.length - merged.length >= this.connectionsMax;
    for (const connection of candidates) {
      if (!isOverLimit() && cost < connection.size) break;
      if (connection.isStale) continue;
      if (bytes + connection.bytes > REQUEST_BYTES_MAX || !connection.isSettled) break;
      merged.push(connection);
      bytes += connection.bytes;
      size += connection.size;
      cost = connection.cost + size;
    }
    return isOverLimit() ? null : { merged, cost };
  }
}

interface Choice {
  /** The connections whose subscriptions move to the new one. */
  readonly merged: readonly Connection[];
  /** How many subscriptions have been sent again to build the new one, including earlier merges. */
  readonly cost: number;
}

const hasCapacity = ({ bytes }: Connection): boolean => bytes <= FULL_BYTES;

/** Selects a connection to replace. Only one is replaced at a time. */
function chooseWasteful(open: readonly Connection[]): Choice | null {
  const wasteful = open.find(({ isStale, isWasteful }) => isWasteful && !isStale);
  if (wasteful === undefined || !open.every(({ isSettled }) => isSettled)) return null;
  return { merged: [wasteful], cost: wasteful.cost };
}
