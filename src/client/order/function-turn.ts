/**
 * The turn of `update` or `transact`, which lasts through all runs of its function. It only gives
 * order and avoids wasted runs: the conditions of the commit still decide.
 *
 * A transaction adds each key to its turn when it first uses it. Transactions read concurrently, so
 * a key that they only read does not make them take turns. Before a commit, each waits for the
 * earlier calls that conflict with it. If one of them has changed what it read, it runs again.
 */
import type { CallOptions } from "../http/call";
import { unsentError } from "../http/error-mapping";
import type { ClientError } from "../model/errors";
import { FUNCTION_TURN_MS_MAX } from "../model/limits";
import { remainingBounds, reservedMsOf, timedOutBeforeWrite, waitForCaller } from "./deadlines";
import type { Access } from "./lines";
import { type Commit, type Order, Turn } from "./order";

export class FunctionTurn extends Turn {
  /** Whether an earlier call has changed a key since this run began to read. */
  isStale = false;
  /** How many runs have ended in a conflict. */
  conflicts = 0;
  private readonly used: Access[];
  /** What this run has read, and the last commit of the client before its first read. */
  private reads: { readonly since: Commit; readonly accesses: (readonly Access[])[] } | null = null;
  private hasReturned = false;
  private isCalled = false;
  private pendingReads = 0;
  /** Set for good once the function has kept other calls waiting for too long. */
  private isOverdue = false;
  private cancelTimer: (() => void) | null = null;
  /** A transaction may read any key later, so it waits for all earlier plain writes. */
  private readonly isTransaction: boolean;

  /** `accesses` is empty for a transaction. */
  constructor(order: Order, options: CallOptions, accesses: readonly Access[]) {
    const used: Access[] = [];
    super(order, order.nextNumber(), used, order.calls.deadlineOf(options));
    this.used = used;
    this.isTransaction = accesses.length === 0;
    for (const access of accesses) this.use(access);
  }

  override blocks(later: Turn): boolean {
    return !this.isOverdue && (later instanceof FunctionTurn || super.blocks(later));
  }

  override get isUndecided(): boolean {
    return this.isTransaction && !this.hasReturned;
  }

  override get isRunning(): boolean {
    return this.isCalled && this.pendingReads === 0;
  }

  override addWaiter(waiter: () => void): void {
    super.addWaiter(waiter);
    this.updateTimer();
  }

  use(access: Access): void {
    if (this.hasLeft) return;
    const count = this.lines.length;
    this.join(this.order.functions.of(access));
    if (access.isWrite) this.join(this.order.writes.of(access));
    if (this.lines.length > count) this.used.push(access);
  }

  /** Returns the options of a read, which leave time for the commit. Throws if none is left. */
  readBounds(): CallOptions {
    return this.bounds(reservedMsOf(this.deadline));
  }

  /** Returns the options of the commit. Throws if too little time is left for it. */
  commitBounds(): CallOptions {
    return this.bounds(0);
  }

  conflictError(): ClientError {
    const detail = `concurrent writes changed what was read (attempts: ${this.conflicts})`;
    return unsentError("conflict", `${detail}; nothing was written`, true);
  }

  /** Calls the function. It cannot be stopped, so it is abandoned at the deadline. */
  async run<Result>(work: () => Result | Promise<Result>): Promise<Result> {
    this.isCalled = true;
    this.isStale = false;
    this.hasReturned = false;
    this.reads = null;
    this.order.runningCount++;
    try {
      const result = work();
      this.updateTimer();
      const { runtime } = this.order.calls;
      return await waitForCaller(runtime, this.deadline, Promise.resolve(result), "the function");
    } finally {
      this.isCalled = false;
      this.order.runningCount--;
      this.updateTimer();
    }
  }

  /** Sends a read of the function after the earlier writes of those keys. */
  async read<Result>(accesses: readonly Access[], send: () => Promise<Result>): Promise<Result> {
    const findWrite = () => {
      for (const access of accesses) {
        const blocker = this.order.writes.find(access, (line) =>
          line.findBefore(this, (earlier) => earlier.blocks(this)),
        );
        if (blocker !== undefined) return blocker;
      }
      return undefined;
    };
    for (const access of accesses) this.use(access);
    this.pendingReads++;
    this.updateTimer();
    try {
      const waited = this.waitFor(findWrite);
      if (waited !== null) await waited;
      this.reads ??= { since: this.order.lastCommit, accesses: [] };
      this.reads.accesses.push(accesses);
      return await send();
    } finally {
      this.pendingReads--;
      this.updateTimer();
    }
  }

  /** Waits for every earlier call that conflicts with the keys that are known so far. */
  waitForEarlier(): Promise<void> | null {
    return this.waitFor(() => this.order.findBlocker(this));
  }

  /** Ends the run of a transaction, whose keys are now known, and waits until it may commit. */
  async finishRun(): Promise<void> {
    this.hasReturned = true;
    this.order.wake(this);
    const { reads } = this;
    this.reads = null;
    await this.waitForEarlier();
    const accesses = reads?.accesses.flat() ?? [];
    const wasRead = ({ key }: Access) =>
      accesses.some((read) => (read.isPrefix ? key.startsWith(read.key) : key === read.key));
    for (let commit = reads?.since.next; commit && !this.isStale; commit = commit.next) {
      this.isStale = commit.number < this.number && commit.writes.some(wasRead);
    }
  }

  /** Records a commit, so that later transactions that have missed it run again. */
  onCommitted(): void {
    const { number, order } = this;
    const commit = { number, writes: this.used.filter(({ isWrite }) => isWrite), next: null };
    order.lastCommit.next = commit;
    order.lastCommit = commit;
  }

  private bounds(keptMs: number): CallOptions {
    const bounds = remainingBounds(this.order.calls.runtime, this.deadline, keptMs);
    if (bounds !== null) return bounds;
    throw this.conflicts > 0 ? this.conflictError() : timedOutBeforeWrite("the call");
  }

  private waitFor(findBlocker: () => Turn | undefined): Promise<void> | null {
    const { deadline, order } = this;
    let blocker: Turn | undefined;
    const findAny = () => {
      blocker = this.isTransaction ? order.plainWrites.findBefore(this, () => true) : undefined;
      blocker ??= findBlocker();
      return blocker;
    };
    const waited = order.wait(findAny, deadline);
    if (waited === true) return null;
    return waited.then((isReleased) => {
      if (isReleased) return;
      if (deadline.signal?.aborted || !(blocker instanceof FunctionTurn)) {
        throw order.errorAfterWait(deadline, false);
      }
      const detail = "this client's earlier calls on the same keys took all the time";
      throw unsentError("conflict", `${detail}; nothing was written`, true);
    });
  }

  /** A function may be waiting for a call that waits for it, so its time in the way is limited. */
  private updateTimer(): void {
    if (!this.isRunning) {
      this.cancelTimer?.();
      this.cancelTimer = null;
    } else if (this.waiters.length > 0) {
      const { runtime } = this.order.calls;
      this.cancelTimer ??= runtime.after(FUNCTION_TURN_MS_MAX, () => this.onOverdue(), true);
    }
  }

  private onOverdue(): void {
    this.isOverdue = true;
    this.order.wake(this);
    // Otherwise, the same calls would stall each of the following functions in turn.
    this.order.overtakeFunctions(this.accesses);
  }
}
