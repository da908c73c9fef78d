/**
 * Bounds the memory of large writes and answers. Each begins in a turn of the event loop of its
 * own, so that heartbeats go out in between, and only while those before it leave enough.
 */
import { overloaded, type RequestError, shuttingDown } from "../../model/errors";
import type { Clock } from "../clock";
import type { NodeLimits } from "../limits";
import { AdmissionQueue } from "./admission-queue";
import type { Deadlines } from "./deadlines";
import type { Settle } from "./request-queue";

/** Gives memory back; a second call does nothing. */
export type Release = () => void;

export interface MemoryBudgetOptions {
  readonly clock: Clock;
  readonly deadlines: Deadlines;
  readonly limits: Pick<NodeLimits, "largeBytesMax" | "lineMax">;
  /** What is told to those who wait in vain. */
  readonly refusal: RequestError;
}

export class MemoryBudget {
  readonly #line: AdmissionQueue;
  readonly #refusal: RequestError;
  #bytesInUse = 0;

  constructor(options: MemoryBudgetOptions) {
    const { largeBytesMax, lineMax } = options.limits;
    this.#refusal = options.refusal;
    this.#line = new AdmissionQueue({
      ...options,
      // The callers say for how long they wait.
      limits: { lineWaitMsMax: Number.POSITIVE_INFINITY, lineMax },
      free: () => (this.#bytesInUse < largeBytesMax ? 1 : 0),
    });
  }

  /** Settles once there is memory, or with the refusal at `byMs`. `byteLength` is asked then. */
  acquire(byteLength: () => number, byMs: number, settle: Settle<Release>): void {
    this.#line.join((refusal) => settle(refusal ?? this.#use(byteLength())), byMs);
  }

  stop(): void {
    this.#line.close(shuttingDown(this.#refusal.facts.outcome));
  }

  #use(bytes: number): Release {
    let used = bytes;
    this.#bytesInUse += used;
    return () => {
      this.#bytesInUse -= used;
      used = 0;
      this.#line.admitSoon();
    };
  }
}

/** What a node spends on its clients: slow readers must not keep others from writing. */
export class ClientMemory {
  readonly answers: MemoryBudget;
  readonly writes: MemoryBudget;

  constructor(options: Omit<MemoryBudgetOptions, "refusal">) {
    const tooMuchToSend =
      "this node is still sending other large answers: ask another, or later, or for fewer keys";
    const tooMuchToWrite = "too many large writes are under way on this node";
    this.answers = new MemoryBudget({ ...options, refusal: overloaded(tooMuchToSend, null) });
    this.writes = new MemoryBudget({ ...options, refusal: overloaded(tooMuchToWrite) });
  }

  stop(): void {
    this.answers.stop();
    this.writes.stop();
  }
}
