/**
 * One response that carries the events of many subscriptions. A `to` event lists the subscriptions
 * that the next event is for, so an event that several of them receive is sent only once.
 */

import type { Clock } from "../../../actors/runtime/clock";
import { utf8Bytes } from "../../../base/bytes";
import { BodyWriter } from "../../../base/streams";
import type { RequestError } from "../../../model/errors";
import { SHARED_STREAM_BYTES_MAX, WATCH_STREAM_BYTES_MAX } from "../../../model/limits";
import type { Abort, BufferMeter, Release } from "../../../model/shares";
import type { Watch } from "../../../model/watch";
import { eventText } from "../http/server-events";
import { encodedMessage, HEARTBEAT_BYTES, meterUnread } from "./streams";

/** Watches are paused while this much is queued, and resumed in groups of about this size. */
const PAUSE_BYTES = 256 * 1024;
const HEARTBEAT_MS = 2_500;

const OPENED = utf8Bytes(eventText("opened", "{}"));
const OVERFLOW = utf8Bytes(eventText("overflow", "{}"));

export interface SharedStreamOptions {
  readonly clock: Clock;
  /** The number of subscriptions. The response ends when all of them have ended. */
  readonly count: number;
  /** Heartbeats are sent only while this is true, so that clients leave a partitioned node. */
  readonly hasLeader: () => boolean;
  /** Count the stream and its queued events against the caller's share: see `Service`. */
  readonly reserve: (abort: Abort) => Release;
  readonly meterBuffer: (abort: Abort) => BufferMeter;
}

interface QueuedEvent {
  readonly bytes: Uint8Array;
  readonly order: number;
  readonly recipients: number[];
}

interface Recipient {
  watch: Pick<Watch, "cancel" | "resume"> | null;
  /** The `order` of its latest event. A later one must not be merged into an earlier position. */
  lastOrder: number;
  lastBytes: number;
  /** Whether part of a revision was sent, so that more parts must follow. */
  isWithinRevision: boolean;
}

export class SharedStream {
  readonly #options: SharedStreamOptions;
  readonly #writer: BodyWriter;
  readonly #releaseSlot: Release;
  readonly #setQueued: BufferMeter;
  readonly #closed = new AbortController();
  /** The subscriptions that have not ended, by their index in the request. */
  readonly #recipients = new Map<number, Recipient>();
  readonly #paused = new Set<Recipient>();
  #queue: QueuedEvent[] = [];
  readonly #queuedByBytes = new Map<Uint8Array, QueuedEvent>();
  #queuedBytes = 0;
  /** The events that were written last, while they fill the writer. */
  #unreadEvents: readonly Uint8Array[] = [];
  #order = 0;
  #isFlushScheduled = false;
  #heartbeatTimer: unknown;

  /** Throws `overloaded`. */
  constructor(options: SharedStreamOptions) {
    this.#options = options;
    this.#releaseSlot = options.reserve((error) => this.#giveWay(error));
    this.#setQueued = options.meterBuffer(() => this.#writer.abort());
    for (let index = 0; index < options.count; index++) {
      const recipient = { watch: null, lastOrder: 0, lastBytes: 0, isWithinRevision: false };
      this.#recipients.set(index, recipient);
    }
    this.#writer = new BodyWriter({
      bufferBytes: WATCH_STREAM_BYTES_MAX,
      pull: () => this.#flushSoon(),
      release: () => this.#release(),
    });
    // Headers are sent with the first byte of the body.
    this.#writer.write(HEARTBEAT_BYTES);
    this.#scheduleHeartbeat();
  }

  get body(): ReadableStream<Uint8Array> {
    return this.#writer.body;
  }

  /** Aborts when the response ends or the client disconnects. */
  get signal(): AbortSignal {
    return this.#closed.signal;
  }

  /** Confirms that a subscription has started. The stream pauses and cancels its `watch`. */
  attach(index: number, watch: Pick<Watch, "cancel" | "resume">): void {
    const recipient = this.#recipients.get(index);
    if (recipient === undefined) {
      watch.cancel();
      return;
    }
    recipient.watch = watch;
    this.#enqueue(index, recipient, OPENED);
  }

  /**
   * Queues an event. Returns false if the watch must pause. `hasMore` marks a part of a revision.
   *
   * A watch is paused only after it has delivered an event, so thousands of them could exhaust the
   * node's memory. Beyond the limit a subscription ends with `overflow`, and the client resumes it.
   */
  send(index: number, bytes: Uint8Array, hasMore = false): boolean {
    const recipient = this.#recipients.get(index);
    if (recipient === undefined) return false;
    const isOverLimit = this.#queuedBytes > SHARED_STREAM_BYTES_MAX;
    const needsMemory = bytes.length > OVERFLOW.length * 4 && !this.#findQueued(recipient, bytes);
    if (isOverLimit && needsMemory && !recipient.isWithinRevision) {
      this.end(index, OVERFLOW);
      return false;
    }
    recipient.isWithinRevision = hasMore;
    recipient.lastBytes = bytes.length;
    this.#enqueue(index, recipient, bytes);
    if (this.#queuedBytes < PAUSE_BYTES) return true;
    this.#paused.add(recipient);
    return false;
  }

  /** Queues an event of a subscription that cannot be paused and sends only a few small ones. */
  notify(index: number, bytes: Uint8Array): void {
    const recipient = this.#recipients.get(index);
    if (recipient !== undefined) this.#enqueue(index, recipient, bytes);
  }

  /** Queues the last event of a subscription. */
  end(index: number, bytes: Uint8Array): void {
    const recipient = this.#recipients.get(index);
    if (recipient === undefined) return;
    this.#recipients.delete(index);
    this.#paused.delete(recipient);
    recipient.watch?.cancel();
    this.#enqueue(index, recipient, bytes);
  }

  /** Like `end`, for an event of any size. Beyond the limit, the client must subscribe again. */
  finish(index: number, bytes: Uint8Array): void {
    this.end(index, this.#queuedBytes > SHARED_STREAM_BYTES_MAX ? OVERFLOW : bytes);
  }

  #findQueued({ lastOrder }: Recipient, bytes: Uint8Array): QueuedEvent | undefined {
    const queued = this.#queuedByBytes.get(bytes);
    return queued !== undefined && queued.order > lastOrder ? queued : undefined;
  }

  #enqueue(index: number, recipient: Recipient, bytes: Uint8Array): void {
    let event = this.#findQueued(recipient, bytes);
    if (event === undefined) {
      event = { bytes, order: ++this.#order, recipients: [] };
      this.#queue.push(event);
      this.#queuedByBytes.set(bytes, event);
      this.#queuedBytes += bytes.length;
    }
    event.recipients.push(index);
    this.#queuedBytes += `${index},`.length;
    recipient.lastOrder = event.order;
    this.#flushSoon();
  }

  #flushSoon(): void {
    if (this.#isFlushScheduled) return;
    this.#isFlushScheduled = true;
    this.#options.clock.defer(() => {
      this.#isFlushScheduled = false;
      // The last events are written even if the client has stopped reading, which frees its slot.
      if (this.#writer.isWritable || this.#recipients.size === 0) this.#flush();
      this.#meter();
    });
  }

  #meter(): void {
    const writer = this.#writer;
    if (writer.isWritable || writer.isClosed) {
      this.#unreadEvents = [];
      this.#setQueued(0);
    } else {
      const events = [...this.#unreadEvents, ...this.#queue.map(({ bytes }) => bytes)];
      meterUnread(this.#setQueued, this.#queuedBytes + writer.queuedBytes, events);
    }
  }

  /** Ends the stream for another caller. A lock wait ends as it does if the connection breaks. */
  #giveWay(error: RequestError): void {
    const last = encodedMessage({ kind: "end", reason: "overloaded", error });
    for (const [index, { watch }] of this.#recipients) if (watch !== null) this.end(index, last);
    this.#recipients.clear();
    this.#flush();
  }

  #flush(): void {
    const parts = this.#queue.flatMap(({ bytes, recipients }) => [
      utf8Bytes(eventText("to", `[${recipients}]`)),
      bytes,
    ]);
    this.#unreadEvents = this.#queue.map(({ bytes }) => bytes);
    this.#clearQueue();
    this.#writer.writeShared(parts);
    if (this.#recipients.size === 0) this.#writer.end();
    else this.#resumeSome();
  }

  /** Resumes the watches that have been paused longest. */
  #resumeSome(): void {
    let expectedBytes = 0;
    for (const recipient of this.#paused) {
      if (expectedBytes >= PAUSE_BYTES) break;
      expectedBytes += recipient.lastBytes;
      this.#paused.delete(recipient);
      recipient.watch?.resume();
    }
    if (this.#paused.size > 0) this.#flushSoon();
  }

  #clearQueue(): void {
    this.#queue = [];
    this.#queuedByBytes.clear();
    this.#queuedBytes = 0;
  }

  #scheduleHeartbeat(): void {
    const { clock, hasLeader } = this.#options;
    this.#heartbeatTimer = clock.setTimeout(() => {
      this.#scheduleHeartbeat();
      if (this.#writer.isWritable && hasLeader()) this.#writer.write(HEARTBEAT_BYTES);
    }, HEARTBEAT_MS);
  }

  #release(): void {
    this.#options.clock.clearTimeout(this.#heartbeatTimer);
    for (const { watch } of this.#recipients.values()) watch?.cancel();
    this.#recipients.clear();
    this.#paused.clear();
    this.#clearQueue();
    this.#closed.abort();
    this.#setQueued(0);
    this.#releaseSlot();
  }
}
