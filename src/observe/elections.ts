/** Why there was an election the last time, as far as this node could see it. */
import type { Clock } from "../actors/clock";
import { leaderSentence } from "../actors/status/phrases";
import type { RaftContext } from "../machines/raft/types";
import type { NodeId, Term } from "../model/types";
import type { Transition } from "./transitions";

/** A leader that this node has come to know. */
export interface Election {
  readonly term: Term;
  readonly leaderId: NodeId;
  /** One sentence: who leads, and why there had to be an election. */
  readonly says: string;
  readonly monotonicMs: number;
  readonly wallMs: number;
}

export class Elections {
  readonly #clock: Pick<Clock, "nowMs" | "wallMs">;
  readonly #startTerm: Term;
  #leaderId: NodeId | null = null;
  #term = 0;
  /** What went wrong here since the last leader was known. */
  #trouble: string | null = null;
  /** The last one; null before the first. */
  last: Election | null = null;

  /** The node starts in `startTerm`. */
  constructor(clock: Pick<Clock, "nowMs" | "wallMs">, startTerm: Term) {
    this.#clock = clock;
    this.#startTerm = startTerm;
  }

  /** Called after each step; `moved` is null if the step led into no other state. */
  see(context: RaftContext, moved: Transition | null): void {
    const { currentTerm, id, leaderId } = context;
    const isLed = moved?.to === "follower.leased" || leaderId === id;
    // The first reason is the cause; what follows it leads to the next leader.
    if (moved !== null && moved.from !== null && !isLed) this.#trouble ??= moved.reason;
    if (leaderId !== this.#leaderId || currentTerm !== this.#term) this.#note(context, moved);
    // With a leader again, earlier trouble explains nothing that follows.
    if (moved !== null && isLed) this.#trouble = null;
  }

  #note(context: RaftContext, moved: Transition | null): void {
    const { currentTerm, id, leaderId } = context;
    this.#leaderId = leaderId;
    this.#term = currentTerm;
    if (leaderId === null || this.last?.term === currentTerm) return;
    const leads =
      leaderId === id
        ? `this node ${moved?.reason ?? `leads in term ${currentTerm}`}`
        : leaderSentence(leaderId, id, currentTerm);
    this.last = {
      term: currentTerm,
      leaderId,
      says: leads + this.#why(context),
      monotonicMs: Math.round(this.#clock.nowMs()),
      wallMs: this.#clock.wallMs(),
    };
  }

  /** That a node which starts hears no leader yet is no reason for an election before. */
  #why({ currentTerm, votedFor }: RaftContext): string {
    if (currentTerm === this.#startTerm) return "; its election began before this node started";
    const isLate = this.last === null && votedFor === null;
    return this.#trouble === null || isLate
      ? "; this node did not take part in the election"
      : `, because ${because(this.#trouble)}`;
  }
}

/** A reason speaks of the node that it happened to. */
const because = (reason: string): string =>
  /^(accepts|heard|installed|transfers|voted|won) /.test(reason) ? `this node ${reason}` : reason;
