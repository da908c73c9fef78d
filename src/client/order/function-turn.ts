/**
 * Orders a call of `update` or `transact` among the other calls of its client; see `order.ts`. The
 * turn lasts through all runs of the function. It gives order and avoids wasted runs, but atomicity
 * comes from the conditions of the commit.
 *
 * `update` knows its key, so it waits for earlier calls and then runs. A transaction starts at once
 * and adds each key when it first uses it. For two transactions that read and then set one key:
 *
 *     first                  second
 *     `read` returns 0       `read` returns 0, because reads are concurrent
 *     `finishRun` returns    `finishRun` waits for the first
 *     commits 1              finds that it has missed that commit
 *                            runs again, reads 1, and commits 2
 *
 * A function might await a later call that is waiting for this turn. Two rules end that deadlock:
 *
 * - The calls that the function makes itself overtake it; see `bypass.ts`.
 * - After `FUNCTION_TURN_MS_MAX`, all later calls overtake it; see `Precedence`.
 */
import type { CallOptions } from "../http/call";
import { unsentError } from "../http/error-mapping";
import type { ClientError } from "../model/errors";
import { FUNCTION_TURN_MS_MAX } from "../model/limits";
import { NO_BYPASS } from "./bypass";
import type { Access, CallList } from "./call-index";
import { remainingBounds, reservedMsOf, timedOutBeforeWrite, waitForCaller } from "./deadlines";
import { type Caller, runAs } from "./nesting";
import { type Commit, type Order, Turn } from "./order";

/** What a run has read, and the last commit of the client before its first read. */
interface Reads {
  readonly since: Commit;
  readonly lists: Set<CallList<Turn>>;
}

/** The kind of earlier call that has changed a key since a run began to read. */
export type MissedCall = "plain write" | "function";

/**
 * Whether later calls wait for the function. Its time limit restarts after its first read.
 *
 * - `held`: they wait.
 * - `suspended`: the limit passed during a read of `tx`. They wait again once the function returns.
 * - `lost`: it passed in the function's own code. They wait again after a run within the limit.
 */
type Precedence = "held" | "suspended" | "lost";

export class FunctionTurn extends Turn implements Caller {
  /** How many runs have ended in a conflict. */
  conflicts = 0;
  /** The same array as `accesses`, which `use` extends. */
  private readonly used: Access[];
  private reads: Reads | null = null;
  /** Whether the writes of the transaction are known, so that it blocks no other reads. */
  private isDecided = false;
  /** Whether a function of the application has been called and has not returned. */
  private isCalled = false;
  /** Whether this run has called the client, other than through `tx`. */
  private hasNestedCalls = false;
  /** Whether a nested `update` or `transact` writes one of the keys of this run. */
  private hasNestedWrite = false;
  /** Whether an earlier function that writes one of its keys has exceeded the time limit. */
  private followsStall = false;
  private pendingReads = 0;
  private precedence: Precedence = "held";
  private cancelTimer: (() => void) | null = null;
  private readonly isTransaction: boolean;

  /** `accesses` is empty for a transaction. */
  constructor(order: Order, options: CallOptions, accesses: readonly Access[]) {
    const used: Access[] = [];
    super(order, order.nextNumber(), used, order.calls.deadlineOf(options));
    this.used = used;
    this.isTransaction = accesses.length === 0;
    order.recordCaller(this);
    for (const access of accesses) this.use(access);
  }

  override blocks(later: Turn): boolean {
    if (this.precedence !== "held") return false;
    if (later.isPlain) return later.number > this.yieldsToPlainUpTo && super.blocks(later);
    return super.blocks(later) || this.blocksNestedWriter(later);
  }

  /**
   * Whether a nested `update` or `transact` must wait despite the bypass. If it wrote a key of this
   * run, the run would conflict, and the next run would start it again. If the function awaits it,
   * the time limit releases it.
   */
  private blocksNestedWriter({ accesses }: Turn): boolean {
    // An inherited bypass breaks a deadlock through another function, so it always applies.
    const hasOnlyOwnBypass = this.bypasses?.size === 1 && this.bypasses.has(this);
    if (!hasOnlyOwnBypass) return false;
    // If a function before it has stalled, its first run could stall in the same way.
    if (this.followsStall && this.conflicts === 0) return false;
    return accesses.some((access) => access.isWrite && this.uses(access));
  }

  private uses(access: Access): boolean {
    return this.order.functions.find(access, (list) => list.has(this) || undefined) ?? false;
  }

  override get isPlain(): boolean {
    return false;
  }

  override get isUndecided(): boolean {
    return this.isTransaction && !this.isDecided;
  }

  override get isRunning(): boolean {
    return this.isCalled && this.pendingReads === 0;
  }

  /** Nested calls pass it once it awaits something other than `tx`, which may be one of them. */
  onNestedCall(): void {
    this.hasNestedCalls = true;
    this.order.afterMicrotasks(() => {
      if (this.isRunning) this.setBypass(this, { deeperThan: this.depth, reads: false });
    });
  }

  /** After a nested write of one of its keys, only time that it spends outside `tx` counts. */
  onNestedWrite(access: Access): void {
    if (!this.isCalled || this.hasNestedWrite || !this.uses(access)) return;
    this.hasNestedWrite = true;
    this.precedence = "held";
    this.cancelTimer?.();
    if (this.isRunning) this.startTimer();
  }

  /** Adds a key or prefix to the turn, so that later calls on it wait. */
  use(access: Access): void {
    if (this.hasLeft) return;
    const count = this.lists.length;
    this.join(this.order.functions.of(access));
    if (access.isWrite) this.join(this.order.writes.of(access));
    if (this.lists.length > count) this.used.push(access);
    if (access.isWrite) this.caller?.onNestedWrite(access);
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
    const { runtime } = this.order.calls;
    const call = () =>
      waitForCaller(runtime, this.deadline, Promise.resolve(work()), "the function");
    this.isDecided = false;
    this.reads = null;
    const slowAtMs = runtime.nowMs() + FUNCTION_TURN_MS_MAX;
    this.isCalled = true;
    this.startTimer();
    try {
      return await runAs(this, call);
    } finally {
      this.isCalled = false;
      this.hasNestedCalls = false;
      this.hasNestedWrite = false;
      this.cancelTimer?.();
      this.setBypass(this, NO_BYPASS);
      if (this.precedence === "suspended" || runtime.nowMs() < slowAtMs) this.precedence = "held";
    }
  }

  /** Sends a read of the function after the earlier writes of those keys. */
  async read<Result>(accesses: readonly Access[], send: () => Promise<Result>): Promise<Result> {
    for (const access of accesses) this.use(access);
    const isFirst = this.pendingReads++ === 0 && this.reads === null;
    // The time limit excludes the first read, and every read after a nested write.
    if (isFirst || this.hasNestedWrite) this.cancelTimer?.();
    try {
      const waited = this.waitFor(() => this.findEarlierWrite(accesses));
      if (waited !== null) await waited;
      if (!this.hasLeft) {
        this.reads ??= { since: this.order.lastCommit, lists: new Set() };
        for (const access of accesses) this.reads.lists.add(this.order.functions.of(access));
      }
      return await send();
    } finally {
      this.pendingReads--;
      const restartsLimit = this.hasNestedWrite ? this.isRunning : isFirst && this.isCalled;
      if (restartsLimit) this.startTimer();
      if (this.hasNestedCalls) this.onNestedCall();
    }
  }

  /** Waits for every earlier call that conflicts with the keys that are known so far. */
  waitForEarlier(): Promise<void> | null {
    return this.waitFor(() => this.order.findBlocker(this));
  }

  /**
   * Ends the run of a transaction, and waits for the earlier calls on its keys. Returns the kind of
   * call that the run has missed, or null if it may commit.
   */
  async finishRun(): Promise<MissedCall | null> {
    const { order, reads } = this;
    let missed: MissedCall | null = null;
    const decide = (isDecided: boolean) => {
      this.isDecided = isDecided;
      order.wake(this);
    };
    this.reads = null;
    // A run without writes stays undecided: if it has missed a write, its next run may write.
    decide(this.isWrite);
    await this.waitFor(() => {
      const blocker = order.findBlocker(this);
      if (blocker !== undefined) return blocker;
      missed = reads && this.findMissed(reads);
      decide(missed === null);
      return undefined;
    });
    return missed;
  }

  private findEarlierWrite(accesses: readonly Access[]): Turn | undefined {
    for (const access of accesses) {
      const blocker = this.order.writes.find(access, (list) =>
        list.findBefore(this, (earlier) => earlier.blocks(this)),
      );
      if (blocker !== undefined) return blocker;
    }
    return undefined;
  }

  /** Searches the commits since the first read for an earlier call that changed what was read. */
  private findMissed({ lists, since }: Reads): MissedCall | null {
    const wasRead = (access: Access) =>
      access.isWrite && this.order.functions.find(access, (list) => lists.has(list) || undefined);
    for (let commit = since.next; commit !== null; commit = commit.next) {
      if (commit.number > this.number || !commit.accesses.some(wasRead)) continue;
      return commit.isPlain ? "plain write" : "function";
    }
    return null;
  }

  private bounds(keptMs: number): CallOptions {
    const bounds = remainingBounds(this.order.calls.runtime, this.deadline, keptMs);
    if (bounds !== null) return bounds;
    throw this.conflicts > 0 ? this.conflictError() : timedOutBeforeWrite("the call");
  }

  /** Like `Order.wait`, but returns null if nothing blocks, and rejects if the wait fails. */
  private waitFor(findBlocker: () => Turn | undefined): Promise<void> | null {
    const { deadline, order } = this;
    let blocker: Turn | undefined;
    const findAndKeep = () => {
      blocker = findBlocker();
      return blocker;
    };
    const waited = order.wait(this, findAndKeep, deadline);
    if (waited === true) return null;
    return waited.then((isReleased) => {
      if (isReleased) return;
      if (deadline.signal?.aborted || blocker?.isPlain) {
        throw order.errorAfterWait(deadline, false);
      }
      const detail = "this client's earlier calls on the same keys took all the time";
      throw unsentError("conflict", `${detail}; nothing was written`, true);
    });
  }

  private startTimer(): void {
    const { runtime } = this.order.calls;
    this.cancelTimer?.();
    if (this.precedence !== "held") return;
    this.cancelTimer = runtime.after(FUNCTION_TURN_MS_MAX, () => this.onTimeLimit(), true);
  }

  private onTimeLimit(): void {
    const { order } = this;
    // Slow reads delay all transactions on a hot key at once, which must still commit in turn.
    this.precedence = this.isRunning ? "lost" : "suspended";
    // The functions queued after it could each stall too, so plain calls overtake them all.
    const written = this.used.filter(({ isWrite }) => isWrite);
    const following = order.functionsOn(written).filter(({ number }) => number > this.number);
    for (const turn of following) if (turn instanceof FunctionTurn) turn.followsStall = true;
    if (this.isRunning) for (const turn of [this, ...following]) order.stalled.add(turn);
    order.letPlainCallsPass([this, ...following], Number.POSITIVE_INFINITY);
  }
}
