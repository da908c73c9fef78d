/** Requests to another node on a client's behalf, and their answers. */
import { encodePeerMessage } from "../../codec/messages";
import type { PeerAnswer, PeerRequest } from "../../model/messages";
import type { NodeId, StartId } from "../../model/types";
import type { Clock } from "../clock";
import type { Transport } from "../links/transport";
import type { Module } from "../module";
import type { RoleStatus } from "../raft-host";
import type { Deadline, Deadlines } from "./deadlines";

export const defaultPeerRequestLimits = {
  /** How long a former leader may still respond after another one is known. */
  lateAnswerMs: 100,
  /** How long to wait for the status or the state hashes of a peer that is alive. */
  peerAnswerTimeoutMs: 600,
};
export type PeerRequestLimits = Readonly<typeof defaultPeerRequestLimits>;

/** Called once: with null where no answer came, though bytes had left. */
export type OnAnswer = (answer: PeerAnswer | null) => void;

interface Pending {
  readonly to: NodeId;
  /** Only a leader can do what it asks for. */
  readonly isForLeader: boolean;
  readonly deadline: Deadline;
  readonly end: OnAnswer;
}

export interface PeerRequestsParts {
  readonly transport: Pick<Transport, "send">;
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  readonly limits: Pick<PeerRequestLimits, "lateAnswerMs">;
}

/** Requests that followers answer, too; the leader alone answers the others. */
const FOR_EVERY_NODE: readonly PeerRequest["type"][] = ["report", "stateMarks"];

export class PeerRequests implements Module {
  readonly #transport: Pick<Transport, "send">;
  readonly #clock: Clock;
  readonly #deadlines: Deadlines;
  readonly #lateAnswerMs: number;
  readonly #pending = new Map<number, Pending>();
  /**
   * An answer may reach another process than the one that asked: the node has started again, or
   * runs twice. Each process counts from its own random number, so that the answer is recognised.
   */
  #lastId: number;
  #isStopped = false;

  constructor(startId: StartId, parts: PeerRequestsParts) {
    this.#transport = parts.transport;
    this.#clock = parts.clock;
    this.#deadlines = parts.deadlines;
    this.#lateAnswerMs = parts.limits.lateAnswerMs;
    this.#lastId = startId;
  }

  /** False when nothing was sent: `end` is then never called. */
  send(
    to: NodeId,
    request: PeerRequest,
    options: { readonly timeoutMs: number; readonly end: OnAnswer },
  ): boolean {
    if (this.#isStopped) return false;
    const { timeoutMs, end } = options;
    const id = ++this.#lastId;
    const message = encodePeerMessage({ kind: "request", id, timeoutMs, request });
    if (!this.#transport.send(to, message)) return false;
    const deadline = this.#deadlines.add(this.#clock.nowMs() + timeoutMs, () =>
      this.#finish(id, null),
    );
    const isForLeader = !FOR_EVERY_NODE.includes(request.type);
    this.#pending.set(id, { to, isForLeader, deadline, end });
    return true;
  }

  onAnswer(from: NodeId, id: number, answer: PeerAnswer): void {
    if (this.#pending.get(id)?.to === from) this.#finish(id, answer);
  }

  /** The link that carried requests to the peer, or the one that its answers come on. */
  onPeerLost(peer: NodeId): void {
    for (const [id, pending] of this.#pending) {
      if (pending.to === peer) this.#finish(id, null);
    }
  }

  /**
   * `leader` leads now. What others were asked to do as the leader, they cannot promise any more;
   * one that is cut off would never say so.
   */
  onRoleChanged({ leaderId: leader }: Pick<RoleStatus, "leaderId">): void {
    if (leader === null) return;
    const outdated = [...this.#pending].flatMap(([id, { isForLeader, to }]) =>
      isForLeader && to !== leader ? [id] : [],
    );
    if (outdated.length === 0) return;
    this.#deadlines.add(this.#clock.nowMs() + this.#lateAnswerMs, () => {
      for (const id of outdated) this.#finish(id, null);
    });
  }

  /** Nobody will hear an answer any more: whoever waits for one is told so. */
  stop(): void {
    this.#isStopped = true;
    for (const id of this.#pending.keys()) this.#finish(id, null);
  }

  #finish(id: number, answer: PeerAnswer | null): void {
    const pending = this.#pending.get(id);
    if (!pending) return;
    this.#pending.delete(id);
    this.#deadlines.cancel(pending.deadline);
    pending.end(answer);
  }
}
