/**
 * The watches that a client has on one stream. What they tell waits in one queue. It holds little
 * for a client that reads slowly, because each watch goes on from the history once there is room.
 */

import { type Deferred, deferred } from "../base/deferred";
import { forbidden, RequestError } from "../model/errors";
import { isNowhere, type KeySpan } from "../model/txn";
import { type Revision, revision } from "../model/types";
import type { WatchMessage } from "../model/watch";
import type { Call } from "./calls";
import { etcdError, etcdErrorOf } from "./errors";
import { fromEtcd, type Headers, toEtcd } from "./mapping";
import type { Draft, Message } from "./protocol/messages";
import { nextOf, valueBytes, WatchedKeys, watchedSpan } from "./watched-keys";

type Answer = Draft<"WatchResponse">;

/** Answers that wait for the client before watches wait for it. */
const QUEUE_MAX = 64;
/** The same for the values in them: a client may have many streams, and read none. */
const QUEUE_BYTES_MAX = 65_536;
/** Answers that wait for the client before its requests do, because each adds one. */
export const UNREAD_ANSWERS_MAX = 10_000;
/** How long a watch that begins later waits for a leader before it tries again. Units: ms. */
const BEGIN_MS = 5_000;
const RETRY_MS = 1_000;
/** Stands for no watch, or for all of them. */
const NO_ID = -1;

export class WatchStream {
  readonly #call: Call;
  readonly #headers: Headers;
  readonly #watches = new Map<number, WatchedKeys>();
  readonly #queue: Answer[] = [];
  /** Values that were queued since the queue was empty. */
  #queuedBytes = 0;
  /** Watches that wait for the client. */
  readonly #full = new Set<WatchedKeys>();
  /** Watches that have still to say how far they are before the client is told that. */
  readonly #asked = new Set<WatchedKeys>();
  /** The latest revision of which the client was told something. */
  #told = revision(0);
  #lastId = NO_ID;
  #hasAllRequests = false;
  #isOver = false;
  #failure: { readonly error: unknown } | null = null;
  #wake = () => {};
  #emptied: Deferred<void> | null = null;

  constructor(call: Call) {
    this.#call = call;
    this.#headers = call.headers;
  }

  /**
   * Answers until the client goes or the node stops, even if the requests end before. It ends by
   * itself once they have and no watch is left: a client that waited on would miss changes.
   */
  async *run(requests: AsyncIterable<Message<"WatchRequest">>): AsyncGenerator<Answer> {
    const { signal } = this.#call.context;
    signal.addEventListener("abort", () => this.#wake());
    this.#receive(requests);
    try {
      while (!signal.aborted) {
        const answer = this.#queue.shift();
        if (answer !== undefined) yield answer;
        else if (this.#failure !== null) throw this.#failure.error;
        else if (this.#hasAllRequests && this.#watches.size === 0) return;
        else await this.#nextAnswer();
      }
    } finally {
      this.#isOver = true;
      for (const { watch } of this.#watches.values()) watch?.cancel();
      this.#watches.clear();
    }
  }

  /** The client has taken all that there was. */
  #nextAnswer(): Promise<void> {
    this.#queuedBytes = 0;
    this.#emptied?.resolve();
    for (const watched of this.#full) {
      if (watched.isOver) this.#begin(watched);
      else watched.watch?.resume();
    }
    this.#full.clear();
    return new Promise((resolve) => {
      this.#wake = resolve;
    });
  }

  /** `at` is how far the client is told to be. */
  #send(answer: Answer, at?: Revision): void {
    // Watches that lag behind the others tell earlier revisions.
    if (at !== undefined && at > this.#told) this.#told = at;
    this.#queue.push({ header: this.#headers.at(at), ...answer });
    this.#wake();
  }

  #fail(error: unknown): void {
    this.#failure ??= { error };
    this.#wake();
  }

  async #receive(requests: AsyncIterable<Message<"WatchRequest">>): Promise<void> {
    try {
      for await (const { cancel_request, create_request, progress_request } of requests) {
        if (create_request !== null) await this.#create(create_request);
        else if (cancel_request !== null) this.#cancel(cancel_request.watch_id);
        else if (progress_request !== null) this.#askHowFar();
        if (this.#queue.length < UNREAD_ANSWERS_MAX) continue;
        this.#emptied = deferred();
        await this.#emptied.promise;
      }
      this.#hasAllRequests = true;
      this.#wake();
    } catch (error) {
      this.#fail(error);
    }
  }

  async #create(request: Message<"WatchCreateRequest">): Promise<void> {
    const refusal = this.#refusalOf(request) ?? (await this.#denialOf(watchedSpan(request)));
    if (this.#isOver) return;
    if (refusal !== null) {
      this.#send({ watch_id: NO_ID, created: true, canceled: true, cancel_reason: refusal });
      return;
    }
    const id = request.watch_id || this.#freeId();
    const present = this.#headers.revision;
    const { start_revision: start } = request;
    // Nothing was changed at the first revision.
    const from = start > 0 ? fromEtcd(Math.max(2, start)) : nextOf(present);
    const watched = new WatchedKeys(id, request, from);
    this.#watches.set(id, watched);
    // A client that loses this stream goes on behind the revision that it is told here, although
    // changes before the present one may still be on their way to it.
    this.#send({ watch_id: id, created: true }, revision(Math.min(present, from - 1)));
    if (this.#asked.size > 0) this.#asked.add(watched);
    this.#begin(watched);
  }

  /** Why no such watch can begin; null if it can. */
  #refusalOf(request: Message<"WatchCreateRequest">): string | null {
    if (request.start_revision < 0) return etcdError("compacted").message;
    if (request.watch_id !== 0 && this.#watches.has(request.watch_id)) {
      return "mvcc: duplicate watch ID provided on the WatchStream";
    }
    return isNowhere(watchedSpan(request)) ? "mvcc: watcher range is empty" : null;
  }

  /**
   * Why the keys may not be read. Go's client passes it on only if the watch is not created first.
   * null also while nobody knows, because this copy may be older than the right.
   */
  async #denialOf(span: KeySpan): Promise<string | null> {
    const { credentials, service } = this.#call;
    const request = { spans: [span], from: null, wantsPrevious: false, sink: () => false };
    try {
      await service.authorize(credentials, { kind: "watch", ...request }, this.#beginOptions);
      return null;
    } catch (error) {
      const failure = service.hide(error);
      const isDenied = failure.code === "forbidden" || failure.code === "unauthenticated";
      return isDenied ? etcdErrorOf(failure).message : null;
    }
  }

  get #beginOptions(): { readonly timeoutMs: number } {
    return { timeoutMs: this.#call.service.node.status.readTimeoutMs(BEGIN_MS) };
  }

  #freeId(): number {
    do this.#lastId++;
    while (this.#watches.has(this.#lastId));
    return this.#lastId;
  }

  /** Begins a watch, or goes on with one that the node has ended. */
  async #begin(watched: WatchedKeys): Promise<void> {
    watched.restart();
    const { next: from, request, span } = watched;
    const wanted = { spans: [span], from, wantsPrevious: request.prev_kv };
    const isThere = () => this.#watches.get(watched.id) === watched;
    const sink = (message: WatchMessage) => isThere() && this.#tell(watched, message);
    try {
      const watch = await this.#call.send(
        { kind: "watch", ...wanted, allowsFuture: true, sink },
        this.#beginOptions,
      );
      watched.watch = watch;
      if (!isThere()) watch.cancel();
      else if (this.#asked.has(watched)) watch.tellProgress();
    } catch (error) {
      if (!isThere()) return;
      if (error instanceof RequestError && error.code !== "internal") this.#refuse(watched, error);
      else this.#fail(error);
    }
  }

  #refuse(watched: WatchedKeys, error: RequestError): void {
    const { clock, node } = this.#call.service;
    if (error.code === "compacted") {
      this.#endCompacted(watched, error.facts.compactedRevision);
    } else if (error.code === "timeout" && !node.status.isCaughtUp) {
      this.#fail(etcdError("lagging"));
    } else if (error.code === "no_leader" || error.code === "timeout") {
      // Only a revision that this node has not heard of needs a leader.
      clock.setTimeout(() => this.#watches.has(watched.id) && this.#begin(watched), RETRY_MS);
    } else if (error.code === "shutting_down") {
      this.#fail(etcdError("stopped"));
    } else {
      this.#remove(watched);
      const { message } = etcdErrorOf(error);
      this.#send({ watch_id: watched.id, canceled: true, cancel_reason: message });
    }
  }

  /** Takes a message of a watch; false where it has to wait for the client. */
  #tell(watched: WatchedKeys, message: WatchMessage): boolean {
    switch (message.kind) {
      case "changes": {
        const answer = watched.answerTo(message);
        if (answer !== null) {
          this.#queuedBytes += valueBytes(answer);
          this.#send(answer, message.revision);
        }
        break;
      }
      case "progress":
        this.#noteProgress(watched, message.revision);
        break;
      case "end":
        this.#onEnd(watched, message);
        return false;
    }
    if (this.#queue.length < QUEUE_MAX && this.#queuedBytes < QUEUE_BYTES_MAX) return true;
    this.#full.add(watched);
    return false;
  }

  #onEnd(watched: WatchedKeys, message: Extract<WatchMessage, { kind: "end" }>): void {
    if (message.reason === "compacted") this.#endCompacted(watched, message.compactedRevision);
    else if (message.reason === "shutting_down") this.#fail(etcdError("stopped"));
    else if (message.reason === "lagging") this.#fail(etcdError("lagging"));
    else if (message.reason === "forbidden") this.#refuse(watched, forbidden());
    else {
      // The client has read nothing for long. It may go on whenever it likes.
      watched.isOver = true;
      this.#full.add(watched);
    }
  }

  #endCompacted(watched: WatchedKeys, oldest = revision(0)): void {
    this.#remove(watched);
    const header = this.#headers.withoutRevision();
    this.#send({ header, watch_id: watched.id, canceled: true, compact_revision: toEtcd(oldest) });
  }

  #cancel(id: number): void {
    const watched = this.#watches.get(id);
    if (watched === undefined) return;
    this.#remove(watched);
    this.#send({ watch_id: id, canceled: true });
  }

  #remove(watched: WatchedKeys): void {
    this.#watches.delete(watched.id);
    this.#full.delete(watched);
    watched.watch?.cancel();
    if (this.#asked.delete(watched)) this.#tellHowFar();
  }

  /** The client is told once all watches have said so, because one may lag behind the others. */
  #askHowFar(): void {
    for (const watched of this.#watches.values()) {
      this.#asked.add(watched);
      watched.watch?.tellProgress();
    }
  }

  #noteProgress(watched: WatchedKeys, at: Revision): void {
    watched.next = nextOf(at);
    if (this.#asked.delete(watched)) this.#tellHowFar();
    else if (watched.request.progress_notify && watched.hasCaughtUp) {
      this.#send({ watch_id: watched.id }, at);
    }
    watched.hasCaughtUp = true;
  }

  #tellHowFar(): void {
    if (this.#asked.size > 0 || this.#watches.size === 0) return;
    let next = Number.POSITIVE_INFINITY;
    for (const watched of this.#watches.values()) next = Math.min(next, watched.next);
    const at = revision(next - 1);
    // Some watches have told more since others have answered. The client asks again.
    if (at >= this.#told) this.#send({ watch_id: NO_ID }, at);
  }
}
