/**
 * Asks the leader what is committed, on a follower whose clients watch. It learns the commit index
 * from the next entries or, if there are none, from the next heartbeat. Watches would be told as
 * late.
 */
import { RequestError } from "../../model/errors";
import { type LogIndex, logIndex } from "../../model/types";
import type { Applier } from "../applier";
import type { Clock } from "../clock";
import type { NodeLimits } from "../limits";
import type { Reads } from "../requests/reads";

/** In so many ms a heartbeat tells it, too. */
const LONG_MS = 50;
/** Entries that come at shorter intervals tell it soon enough, each what is committed before it. */
const FLOW_MS = 10;

export interface CommitNewsOptions {
  readonly applier: Pick<Applier, "appliedIndex">;
  readonly clock: Clock;
  readonly limits: Pick<NodeLimits, "commitNewsMs" | "readIndexTimeoutMs">;
  readonly reads: Pick<Reads, "submit">;
}

export class CommitNews {
  readonly #options: CommitNewsOptions;
  #isAwaiting = false;
  /** The newest entry on this disk, and since when it is there. */
  #durable = { index: logIndex(0), atMs: Number.NEGATIVE_INFINITY };

  constructor(options: CommitNewsOptions) {
    this.#options = options;
  }

  /** Entries up to `lastIndex` are on this disk. */
  onDurable(lastIndex: LogIndex): void {
    const { applier, clock, limits } = this.#options;
    const atMs = clock.nowMs();
    const intervalMs = atMs - this.#durable.atMs;
    const areMany = lastIndex - this.#durable.index > 1;
    this.#durable = { index: lastIndex, atMs };
    if (this.#isAwaiting || lastIndex <= applier.appliedIndex) return;
    this.#isAwaiting = true;
    // What comes alone is mostly committed by this node's word, which the leader has just got.
    if (intervalMs > LONG_MS) this.#ask(limits.commitNewsMs);
    // Where many clients write, their next entries come as soon as these are answered.
    else if (areMany) this.#askLater(Math.max(FLOW_MS, 2 * intervalMs));
    else this.#askLater(intervalMs > FLOW_MS ? limits.commitNewsMs : FLOW_MS);
  }

  /** Asks as soon as nothing has come for `quietMs`. */
  #askLater(quietMs: number): void {
    const { clock } = this.#options;
    const dueInMs = this.#durable.atMs + quietMs - clock.nowMs();
    // A part of a ms may be too short for a clock to pass.
    if (dueInMs < 1) this.#ask(quietMs);
    else clock.setTimeout(() => this.#askLater(quietMs), dueInMs);
  }

  #ask(quietMs: number): void {
    const { applier, limits, reads } = this.#options;
    if (applier.appliedIndex >= this.#durable.index) {
      this.#isAwaiting = false;
      return;
    }
    const settle = (end: LogIndex | RequestError) => {
      const isOver = end instanceof RequestError || end >= this.#durable.index || quietMs > LONG_MS;
      // A leader with slow disks is asked less and less often.
      if (isOver) this.#isAwaiting = false;
      else this.#askLater(2 * quietMs);
    };
    reads.submit({ isForwarded: false, timeoutMs: limits.readIndexTimeoutMs, settle });
  }
}
