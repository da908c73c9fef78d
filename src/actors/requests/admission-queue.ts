/**
 * Callers for whom there is no room yet, in the order they came. Clients that are refused at once
 * ask again at once, and some thousands of them keep a node busy with refusing alone. Here they
 * cost next to nothing, and most get in after all. Nobody waits for long.
 */
import type { RequestError } from "../../model/errors";
import type { Clock } from "../clock";
import type { NodeLimits } from "../limits";
import type { Deadline, Deadlines } from "./deadlines";

/** Called once: with null when there is room, or with the reason why there is none. */
export type Admit = (refusal: RequestError | null) => void;

export interface AdmissionQueueOptions {
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  readonly limits: Pick<NodeLimits, "lineWaitMsMax" | "lineMax">;
  /** What callers are told whose wait was too long. */
  readonly refusal: RequestError;
  /** How many callers there is room for now. */
  free(): number;
}

export class AdmissionQueue {
  readonly #options: AdmissionQueueOptions;
  readonly #callers = new Map<Admit, Deadline>();
  #isDue = false;
  /** Told to everybody once the queue is closed. */
  #closeReason: RequestError | null = null;

  constructor(options: AdmissionQueueOptions) {
    this.#options = options;
  }

  get length(): number {
    return this.#callers.size;
  }

  /** Calls `admit` when its turn has come or its wait is over, which is not after `byMs`. */
  join(admit: Admit, byMs: number): void {
    const { clock, deadlines, limits, refusal } = this.#options;
    if (this.#closeReason !== null || this.#callers.size >= limits.lineMax) {
      admit(this.#closeReason ?? refusal);
      return;
    }
    const dueMs = Math.min(clock.nowMs() + limits.lineWaitMsMax, byMs);
    this.#callers.set(
      admit,
      deadlines.add(dueMs, () => this.#leave(admit, refusal)),
    );
    this.admitSoon();
  }

  /**
   * Admits as many callers as there is room for, in the next turn of the loop: by then those of the
   * turn before have taken their room. Looks again afterwards, since a caller may not use its room.
   */
  admitSoon(): void {
    if (this.#isDue || this.#callers.size === 0) return;
    this.#isDue = true;
    this.#options.clock.defer(() => {
      this.#isDue = false;
      this.#admitAll();
    });
  }

  /** Refuses all callers, and those that come later. */
  close(reason: RequestError): void {
    this.#closeReason = reason;
    for (const admit of this.#callers.keys()) this.#leave(admit, reason);
  }

  #admitAll(): void {
    const free = this.#options.free();
    let admitted = 0;
    for (const admit of this.#callers.keys()) {
      if (admitted >= free) break;
      admitted += 1;
      this.#leave(admit, null);
    }
    if (admitted > 0) this.admitSoon();
  }

  #leave(admit: Admit, refusal: RequestError | null): void {
    const deadline = this.#callers.get(admit);
    if (deadline === undefined) return;
    this.#callers.delete(admit);
    this.#options.deadlines.cancel(deadline);
    admit(refusal);
  }
}
