/**
 * Linearizable reads (Thesis §6.4). All reads that wait share one round: the leader confirms that
 * it still leads, a follower asks the leader for an index, and once this node has applied that far
 * they are answered from its own copy.
 */
import { type RequestError, timedOut } from "../../model/errors";
import type { PeerAnswer } from "../../model/messages";
import type { LogIndex, NodeId } from "../../model/types";
import type { KvProjection } from "../../store/kv/kv-projection";
import type { RaftHost } from "../raft-host";
import { Admission } from "./admission";
import {
  type Pending,
  type QueuedRequest,
  type QueueParts,
  RequestQueue,
  type Settle,
} from "./request-queue";

export const defaultReadLimits = {
  /** Reads in flight on this node. Further ones are rejected with `overloaded`. */
  readsMax: 65_536,
  /** How long a follower first waits for a read index. It doubles after a timeout. */
  readIndexTimeoutMs: 500,
};
export type ReadLimits = Readonly<typeof defaultReadLimits>;

/** Ends with the read index: this node's copy is at least as new as the request. */
export type ReadRequest = QueuedRequest<LogIndex>;

/** How far the timeout of a request for a read index grows, as a multiple of the first one. */
const BACKOFF_FACTOR_MAX = 8;

/** The reads that one answer will confirm. */
interface Round {
  readonly read: number;
  /** This node, or the leader as far as is known. */
  readonly asked: "here" | NodeId;
  readonly reads: ReadonlySet<Pending<ReadRequest>>;
}

export interface ReadsOptions extends QueueParts {
  readonly limits: QueueParts["limits"] & ReadLimits;
  readonly host: Pick<RaftHost, "step">;
  readonly projection: Pick<KvProjection, "appliedIndex" | "isRestoring">;
}

export class Reads extends RequestQueue<ReadRequest, LogIndex> {
  /** Holds the memory of large responses until they are sent. Slow readers never delay writes. */
  readonly responses: Admission;
  readonly #options: ReadsOptions;
  /** One at a time, so that rounds serve more reads under more load. */
  #round: Round | null = null;
  /** Reads that wait for this node to apply a committed index. They are served in this order. */
  readonly #confirmed = new Map<Pending<ReadRequest>, LogIndex>();
  #lastRead = 0;
  /** How long the last request for a read index waited. Units: ms. */
  #lastWait: { readonly leader: NodeId; readonly ms: number } | null = null;

  constructor(options: ReadsOptions) {
    super(options, { noun: "reads", untouched: null, pendingMax: options.limits.readsMax });
    this.#options = options;
    this.responses = new Admission({
      clock: options.clock,
      deadlines: options.deadlines,
      limits: options.limits,
      // A read has given up its slot by the time its response is built.
      freeSlots: () => Number.POSITIVE_INFINITY,
      noSlot: this.overloaded,
      noMemoryDetail:
        "this node is still sending other large answers: ask another, or later, or for fewer keys",
    });
  }

  /**
   * Calls back once this node has applied `index`, which must be committed. The leader sends its
   * commit notification together with the result of a write, so this normally costs no message. If
   * none has arrived by the end of the turn, a read round fetches the commit index.
   */
  awaitApplied(index: LogIndex, timeoutMs: number, settle: Settle<LogIndex>): void {
    if (index <= this.#readableIndex) {
      settle(index);
      return;
    }
    const pending = this.enqueue({ origin: "client", timeoutMs, settle });
    if (pending !== null) this.#confirmed.set(pending, index);
  }

  override stop(): void {
    super.stop();
    this.responses.stop();
  }

  /** A former leader may never answer, so reads turn to the new one at once. */
  override onRoleChanged(): void {
    const route = this.parts.route();
    const asked = this.#round?.asked ?? "here";
    if (this.#round !== null && asked !== "here" && route !== null && route !== asked) {
      this.onDeclined(this.#round.read);
    }
    this.flushSoon();
  }

  onConfirmed(read: number, readIndex: LogIndex): void {
    const isApplied = readIndex <= this.#readableIndex;
    for (const pending of this.#endRound(read)) {
      if (isApplied) this.settle(pending, readIndex);
      else if (this.isPending(pending)) this.#confirmed.set(pending, readIndex);
    }
    this.flushSoon();
  }

  /** Reads change nothing, so they simply look for another leader. */
  onDeclined(read: number): void {
    for (const pending of this.#endRound(read)) this.putBack(pending);
    this.retryLater();
  }

  /** Reads wait for the end of a restore, which changes the revision. */
  get #readableIndex(): number {
    const { appliedIndex, isRestoring } = this.#options.projection;
    return isRestoring ? 0 : appliedIndex;
  }

  onApplied(): void {
    if (this.#confirmed.size === 0) return;
    const appliedIndex = this.#readableIndex;
    for (const [pending, readIndex] of this.#confirmed) {
      if (readIndex > appliedIndex) break;
      this.settle(pending, readIndex);
    }
  }

  protected runHere(): void {
    if (!this.#isRoundDue()) return;
    // The machine calls `onConfirmed` or `onDeclined` for this round, sooner or later.
    this.#options.host.step({ type: "client.readRequested", read: this.#beginRound("here") });
  }

  /** Asks once for all reads that wait. */
  protected forward(leader: NodeId): void {
    if (!this.#isRoundDue()) return;
    const read = this.#lastRead + 1;
    const { clock } = this.parts;
    const sentMs = clock.nowMs();
    const end = (answer: PeerAnswer | null) => {
      this.#lastWait = { leader, ms: clock.nowMs() - sentMs };
      if (answer?.type === "readIndex") this.onConfirmed(read, answer.index);
      else this.onDeclined(read);
    };
    const timeoutMs = this.#timeoutMsFor(leader);
    const isSent = this.parts.requests.send(leader, { type: "readIndex" }, { timeoutMs, end });
    if (isSent) this.#beginRound(leader);
    else this.retryLater();
  }

  protected timeoutError(pending: Pending<ReadRequest>): RequestError {
    return this.#confirmed.has(pending)
      ? timedOut("this node has not applied yet what the read must see", null)
      : this.notSentError("no quorum confirmed the read within the timeout");
  }

  protected override onSettled(pending: Pending<ReadRequest>): void {
    this.#confirmed.delete(pending);
  }

  /** Unlike batches of writes, rounds never overlap, however long one takes. */
  #isRoundDue(): boolean {
    return this.#round === null && this.batcher.isDue(this.underWay, false);
  }

  /** Twice the last wait, because a follower may be much farther away than the leader's quorum. */
  #timeoutMsFor(leader: NodeId): number {
    const { readIndexTimeoutMs } = this.#options.limits;
    const lastMs = this.#lastWait?.leader === leader ? Math.ceil(this.#lastWait.ms) : 0;
    const timeoutMs = Math.max(readIndexTimeoutMs, 2 * lastMs);
    return Math.min(timeoutMs, BACKOFF_FACTOR_MAX * readIndexTimeoutMs);
  }

  #beginRound(asked: "here" | NodeId): number {
    const read = ++this.#lastRead;
    this.#round = { read, asked, reads: this.takeAll() };
    return read;
  }

  /** The reads of the round; none if it was given up before. */
  #endRound(read: number): Iterable<Pending<ReadRequest>> {
    if (this.#round?.read !== read) return [];
    const { reads } = this.#round;
    this.#round = null;
    return reads;
  }
}
