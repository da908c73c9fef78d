/**
 * The turn of `update` or `transact`, which lasts through all runs of its function. It only gives
 * order and avoids wasted runs: the conditions of the commit still decide.
 *
 * A transaction adds each key to its turn when it first uses it. Transactions read concurrently, so
 * a key that they only read does not make them take turns. Before a commit, each waits for the
 * earlier calls that conflict with it. If one of them has changed what it read, it runs again.
 *
 * A function can await a call from outside that waits for it, so it keeps its place only for
 * `FUNCTION_TURN_MS_MAX` after its first read.
 *
 * A nested function that writes a key of a running one does not pass it. It would make that run
 * conflict, and the next run would start it again. If it is awaited, the time limit releases it.
 */
import type { CallOptions } from "../http/call";
import { unsentError } from "../http/error-mapping";
import type { ClientError } from "../model/errors";
import { FUNCTION_TURN_MS_MAX } from "../model/limits";
import type { Access, Line } from "./call-index";
import { remainingBounds, reservedMsOf, timedOutBeforeWrite, waitForCaller } from "./deadlines";
import { type Caller, runAs } from "./nesting";
import { type Commit, NO_BYPASS, type Order, Turn } from "./order";

/** What a run has read, and the last commit of the client before its first read. */
interface Reads {
  readonly since: Commit;
  readonly lines: Set<Line<Turn>>;
}

/** The kind of earlier call that has changed a key since a run began to read, if any. */
type Missed = "plain write" | "function" | null;

export class FunctionTurn extends Turn implements Caller {
  missed: Missed = null;
  /** How many runs have ended in a conflict. */
  conflicts = 0;
  private readonly used: Access[];
  private reads: Reads | null = null;
  private isDecided = false;
  /** Whether a function of the application has been called and has not returned. */
  private isCalled = false;
  private hasNestedCalls = false;
  private hasNestedWrite = false;
  private followsStall = false;
  private pendingReads = 0;
  /** A lent place is taken back when the function returns, and a lost one after a quick run. */
  private place: "held" | "lent" | "lost" = "held";
  private cancelTimer: (() => void) | null = null;
  private readonly isTransaction: boolean;

  /** `accesses` is empty for a transaction. */
  constructor(order: Order, options: CallOptions, accesses: readonly Access[]) {
    const used: Access[] = [];
    super(order, order.nextNumber(), used, order.calls.deadlineOf(options));
    this.used = used;
    this.isTransaction = accesses.length === 0;
    order.nest(this);
    for (const access of accesses) this.use(access);
  }

  override blocks(later: Turn): boolean {
    if (this.place !== "held" || (later.isPlain && later.number <= this.yieldsUpTo)) return false;
    return super.blocks(later) || (!later.isPlain && this.blocksNestedWriter(later));
  }

  private blocksNestedWriter({ accesses }: Turn): boolean {
    // A bypass that it has inherited breaks a cycle through another function.
    if (this.bypasses?.size !== 1 || !this.bypasses.has(this)) return false;
    // If a function before it has stalled, its first run could stall in the same way.
    if (this.followsStall && this.conflicts === 0) return false;
    return accesses.some((access) => access.isWrite && this.uses(access));
  }

  private uses(access: Access): boolean {
    return this.order.functions.find(access, (line) => line.has(this) || undefined) ?? false;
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
    this.place = "held";
    this.cancelTimer?.();
    if (this.isRunning) this.startTimer();
  }

  use(access: Access): void {
    if (this.hasLeft) return;
    const count = this.lines.length;
    this.join(this.order.functions.of(access));
    if (access.isWrite) this.join(this.order.writes.of(access));
    if (this.lines.length > count) this.used.push(access);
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

  /**
   * Calls the function. It cannot be stopped, so it is abandoned at the deadline. A function of the
   * client itself awaits only its reads, so it always keeps its place.
   */
  async run<Result>(work: () => Result | Promise<Result>, isInternal = false): Promise<Result> {
    const { runtime } = this.order.calls;
    const call = () =>
      waitForCaller(runtime, this.deadline, Promise.resolve(work()), "the function");
    this.missed = null;
    this.isDecided = false;
    this.reads = null;
    if (isInternal) return call();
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
      if (this.place === "lent" || runtime.nowMs() < slowAtMs) this.place = "held";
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
    const isFirst = this.pendingReads++ === 0 && this.reads === null;
    if (isFirst || this.hasNestedWrite) this.cancelTimer?.();
    try {
      const waited = this.waitFor(findWrite);
      if (waited !== null) await waited;
      if (!this.hasLeft) {
        this.reads ??= { since: this.order.lastCommit, lines: new Set() };
        for (const access of accesses) this.reads.lines.add(this.order.functions.of(access));
      }
      return await send();
    } finally {
      this.pendingReads--;
      if (this.hasNestedWrite ? this.isRunning : isFirst && this.isCalled) this.startTimer();
      if (this.hasNestedCalls) this.onNestedCall();
    }
  }

  /** Waits for every earlier call that conflicts with the keys that are known so far. */
  waitForEarlier(): Promise<void> | null {
    return this.waitFor(() => this.order.findBlocker(this));
  }

  /** Ends the run of a transaction, and waits until it may commit or must run again. */
  async finishRun(): Promise<void> {
    const { order, reads } = this;
    const decide = (isDecided: boolean) => {
      this.isDecided = isDecided;
      order.wake(this);
    };
    this.reads = null;
    // A run without writes may have declined because of a value that an earlier call is changing.
    decide(this.isWrite);
    await this.waitFor(() => {
      const blocker = order.findBlocker(this);
      if (blocker !== undefined) return blocker;
      this.missed = reads && this.findMissed(reads);
      decide(this.missed === null);
      return undefined;
    });
  }

  private findMissed({ lines, since }: Reads): Missed {
    const wasRead = (access: Access) =>
      access.isWrite && this.order.functions.find(access, (line) => lines.has(line) || undefined);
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
    if (this.place !== "held") return;
    this.cancelTimer = runtime.after(FUNCTION_TURN_MS_MAX, () => this.losePlace(), true);
  }

  private losePlace(): void {
    const { order } = this;
    // Slow reads delay all transactions on a hot key at once, which must still commit in turn.
    this.place = this.isRunning ? "lost" : "lent";
    // Otherwise, each of the following functions could stall in the same way.
    const written = this.used.filter(({ isWrite }) => isWrite);
    const following = order.functionsOn(written).filter(({ number }) => number > this.number);
    for (const turn of following) if (turn instanceof FunctionTurn) turn.followsStall = true;
    if (this.isRunning) for (const turn of [this, ...following]) order.stalled.add(turn);
    order.letPlainCallsPass([this, ...following], Number.POSITIVE_INFINITY);
  }
}
