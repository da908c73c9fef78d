/** Records the most recent election and its cause, as observed by this node. */

import type { Clock } from "../actors/runtime/clock";
import type { RaftContext } from "../machines/raft/types";
import { describeCause, isSpoken, OWN_VOICE } from "../model/causes";
import type { NodeId, Term } from "../model/types";
import type { Transition } from "./transitions";

/** An election whose winner this node has observed. */
export interface Election {
  readonly term: Term;
  readonly leaderId: NodeId;
  /** A sentence that names the leader and the cause of the election. */
  readonly says: string;
  readonly monotonicMs: number;
  readonly wallMs: number;
}

export class Elections {
  readonly #clock: Pick<Clock, "nowMs" | "wallMs">;
  readonly #startTerm: Term;
  #leaderId: NodeId | null = null;
  #term = 0;
  /** The reason for the first transition since the node last had a leader. */
  #cause: string | null = null;
  /** The most recent election, or null if there has been none. */
  last: Election | null = null;

  constructor(clock: Pick<Clock, "nowMs" | "wallMs">, startTerm: Term) {
    this.#clock = clock;
    this.#startTerm = startTerm;
  }

  /** Called after each Raft step. `transition` is null if the state did not change. */
  observe(context: RaftContext, transition: Transition | null): void {
    const { currentTerm, id, leaderId } = context;
    const hasLeader = transition?.to === "follower.leased" || leaderId === id;
    // The first reason is the cause. Later transitions are part of the election itself.
    if (transition !== null && transition.from !== null && !hasLeader)
      this.#cause ??= withSubject(transition);
    if (leaderId !== this.#leaderId || currentTerm !== this.#term)
      this.#recordLeader(context, transition);
    // Once there is a leader, the recorded cause does not apply to later elections.
    if (transition !== null && hasLeader) this.#cause = null;
  }

  #recordLeader(context: RaftContext, transition: Transition | null): void {
    const { currentTerm, id, leaderId } = context;
    this.#leaderId = leaderId;
    this.#term = currentTerm;
    if (leaderId === null || this.last?.term === currentTerm) return;
    const leads =
      leaderId === id
        ? transition
          ? withSubject(transition)
          : `this node was elected in term ${currentTerm}`
        : `node ${leaderId} was elected in term ${currentTerm}`;
    this.last = {
      term: currentTerm,
      leaderId,
      says: leads + this.#describeCause(context),
      monotonicMs: Math.round(this.#clock.nowMs()),
      wallMs: this.#clock.wallMs(),
    };
  }

  /**
   * A node that did not vote learned of the election afterwards, so its own lack of a leader was
   * not the cause. A vote changes no state on a node that has never had a leader.
   */
  #describeCause({ currentTerm, votedFor }: RaftContext): string {
    if (currentTerm === this.#startTerm) return "; its election began before this node started";
    if (votedFor === null) return "; this node did not vote in that election";
    return this.#cause === null
      ? `; this node voted for node ${votedFor}`
      : `, because ${this.#cause}`;
  }
}

/** A reason omits the subject if that is this node. */
function withSubject({ cause, reason }: Transition): string {
  if (!cause || !isSpoken(cause)) return reason;
  const subject = "this node ";
  const hasSubject = describeCause(cause, { ...OWN_VOICE, subject }).startsWith(subject);
  return hasSubject && !reason.startsWith(subject) ? subject + reason : reason;
}
