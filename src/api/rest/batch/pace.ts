/**
 * Limits the operations that batches start in one turn of the event loop. Otherwise a few hundred
 * batches that arrive together would delay heartbeats and all other requests by seconds.
 */
import type { Clock } from "../../../actors/runtime/clock";
import { Turns } from "../../../base/turns";

export const OPERATIONS_PER_TURN_MAX = 4_096;

export class BatchPace {
  readonly #turns: Turns;
  #startedThisTurn = 0;

  constructor(private readonly clock: Pick<Clock, "defer">) {
    this.#turns = new Turns((callback) => clock.defer(callback));
  }

  /** Returns false if the batch must wait for `nextTurn`. */
  tryStart(operations: number): boolean {
    if (this.#startedThisTurn + operations > OPERATIONS_PER_TURN_MAX) return false;
    if (this.#startedThisTurn === 0) this.clock.defer(this.#endTurn);
    this.#startedThisTurn += operations;
    return true;
  }

  /** One waiting batch starts per turn, so new batches of other callers overtake a backlog. */
  nextTurn(): Promise<void> {
    return this.#turns.next();
  }

  readonly #endTurn = (): void => {
    this.#startedThisTurn = 0;
  };
}
