/**
 * Makes the calls of one client take effect in the order in which they were made. A call takes a
 * turn when it is made, and leaves when it has a result. It is sent only after every earlier call
 * has left that shares a key with it, unless both only read. A call waits only for earlier ones, so
 * they cannot deadlock; only a schema or a function of the caller can wait for a later call.
 *
 * The exception keeps a hot key fast. If those earlier calls are about to be sent in one batch, a
 * call joins their chain: its line names the chain's last call as `after`, and the cluster refuses
 * it unless that one was executed. So the order holds however the lines are split, delayed or
 * retried. A refused call waits for its turn again.
 *
 * A function may await the calls that it makes. So once it has made one, all calls that are nested
 * more deeply than it pass it, and pass the calls that wait for it. This breaks every cycle at its
 * outermost function, while calls of the same depth keep their order. `FunctionTurn` has one
 * exception.
 */
import type { Calls } from "../calls/calls";
import { afterRunning } from "../http/attempts";
import type { CallOptions, Deadline } from "../http/call";
import { clientError, contextWithoutAttempt, unsentError } from "../http/error-mapping";
import { onAbort } from "../http/signals";
import type { ClientError } from "../model/errors";
import { BATCH_LENGTH_MAX, BATCH_OPERATIONS_MAX } from "../model/limits";
import { type Access, Line, Lines } from "./call-index";
import { reservedMsOf, waitForCaller } from "./deadlines";
import { type Caller, currentCaller } from "./nesting";

/** Calls that are sent in one batch, each after the one before. */
interface Chain {
  readonly members: Turn[];
  /** The characters of its lines. They are measured only once there are two. */
  length: number;
  /** False once its batch is being sent. */
  isOpen: boolean;
}

/** A finished write. The list is kept only by the runs of transactions that have to check it. */
export interface Commit {
  readonly number: number;
  readonly accesses: readonly Access[];
  readonly isPlain: boolean;
  next: Commit | null;
}

/** The idempotency key of a call, which it gets when it is sent. */
interface Ticket {
  idempotencyKey: string | null;
}

/** The characters that a line needs for its idempotency key, `after` and its timeout. */
const LINE_OVERHEAD = 160;

/** The later calls that pass a turn, because a function or a schema may be waiting for them. */
interface Bypass {
  readonly deeperThan: number;
  readonly reads: boolean;
}

export const NO_BYPASS: Bypass = { deeperThan: 2 ** 20, reads: false };

const NO_TURNS: readonly Turn[] = [];

/** The place of one call in the order. */
export class Turn {
  hasLeft = false;
  /** Returns the length of the call's line in a batch. Null if it cannot be part of a chain. */
  measure: (() => number | null) | null = null;
  chain: Chain | null = null;
  /**
   * The members of its last chain. A later member relies on all of them when it names this call, so
   * this call stays after the earlier ones even if it is refused and shares no key with them.
   */
  followed: readonly Turn[] = NO_TURNS;
  /** The call that this one names as `after`. */
  previous: Ticket | null = null;
  readonly ticket: Ticket = { idempotencyKey: null };
  /** The number of functions around the call. */
  depth = 0;
  /** The innermost of them. */
  caller: Caller | null = null;
  /** Plain calls up to this number pass it, because a function may be waiting for them. */
  yieldsUpTo = 0;
  /** The union of `bypasses`. */
  bypass = NO_BYPASS;
  /** What its own function or schema allows, and what each of its current waits has inherited. */
  protected bypasses: Map<object, Bypass> | null = null;
  readonly lines: Line<Turn>[] = [];
  /** Each checks again whether a waiting call can go on. */
  waiters: (() => void)[] = [];

  constructor(
    readonly order: Order,
    readonly number: number,
    readonly accesses: readonly Access[],
    readonly deadline: Deadline,
  ) {}

  get isWrite(): boolean {
    return this.accesses.some((access) => access.isWrite);
  }

  /** Whether a later call with a conflicting access must wait. */
  blocks(later: Turn): boolean {
    return later.depth <= this.bypass.deeperThan && (!this.bypass.reads || later.isWrite);
  }

  /** Whether it runs no function. */
  get isPlain(): boolean {
    return true;
  }

  /** Whether its reads may still turn into writes. */
  get isUndecided(): boolean {
    return false;
  }

  /** Whether its function is running, and so may be making calls and waiting for them. */
  get isRunning(): boolean {
    return false;
  }

  /** Sets one of `bypasses`. The calls that wait for this one inherit the result. */
  setBypass(cause: object, bypass: Bypass): void {
    const { deeperThan, reads } = this.bypasses?.get(cause) ?? NO_BYPASS;
    if (bypass.deeperThan === deeperThan && bypass.reads === reads) return;
    this.bypasses ??= new Map();
    if (bypass === NO_BYPASS) this.bypasses.delete(cause);
    else this.bypasses.set(cause, bypass);
    this.bypass = [...this.bypasses.values()].reduce(
      (all, one) => ({
        deeperThan: Math.min(all.deeperThan, one.deeperThan),
        reads: all.reads || one.reads,
      }),
      NO_BYPASS,
    );
    this.order.wake(this);
  }

  join(line: Line<Turn>): void {
    if (line.add(this)) this.lines.push(line);
  }
}

export class Order {
  readonly writes = new Lines<Turn>();
  /** The reads and writes of `update` and `transact`. */
  readonly functions = new Lines<Turn>();
  /** The functions that have lost their place, or were queued after one that has. */
  readonly stalled = new Set<Turn>();
  lastCommit: Commit = { number: 0, accesses: [], isPlain: true, next: null };
  /** The reads of all calls but `update` and `transact`, except those in `newReads`. */
  private readonly reads = new Lines<Turn>();
  /** Only a write waits for reads, so calls that only read are indexed when a write needs it. */
  private newReads = new Line<Turn>();
  private lastNumber = 0;
  private readonly woken: (() => void)[] = [];

  constructor(readonly calls: Calls) {}

  nextNumber(): number {
    return ++this.lastNumber;
  }

  /** Takes a turn for a call that runs no function. It must `leave` in the end. */
  enter(accesses: readonly Access[], options: CallOptions): Turn {
    const turn = new Turn(this, this.nextNumber(), accesses, this.calls.deadlineOf(options));
    if (turn.isWrite) this.index(turn);
    else turn.join(this.newReads);
    this.nest(turn);
    return turn;
  }

  private index(turn: Turn): void {
    for (const access of turn.accesses) {
      turn.join((access.isWrite ? this.writes : this.reads).of(access));
    }
  }

  private allReads(): Lines<Turn> {
    const { turns } = this.newReads;
    if (turns.length > 0) this.newReads = new Line();
    for (const turn of turns) if (!turn.hasLeft) this.index(turn);
    return this.reads;
  }

  /** Returns the calls of `update` and `transact` that share a key with `accesses`. */
  functionsOn(accesses: readonly Access[]): readonly Turn[] {
    const lines: Turn[][] = [];
    for (const access of accesses)
      this.functions.find(access, ({ turns }) => void lines.push(turns));
    return lines.flat().filter(({ hasLeft }) => !hasLeft);
  }

  /**
   * Records which function has made a call. If that is unknown, any running function on the keys of
   * a plain call may have, so the call and those before it pass all functions on these keys. The
   * same holds for a stalled function, because its calls may have lost their context.
   */
  nest(turn: Turn): void {
    const caller = currentCaller();
    if (caller !== null && caller !== "unknown") {
      turn.caller = caller;
      turn.depth = caller.depth + 1;
      caller.onNestedCall();
    } else if (turn.isPlain && (caller === "unknown" || this.stalled.size > 0)) {
      const running = this.functionsOn(turn.accesses).filter(
        (one) => one.isRunning && (caller === "unknown" || this.stalled.has(one)),
      );
      if (running.length === 0) return;
      this.afterMicrotasks(() => {
        if (!running.some(({ isRunning }) => isRunning)) return;
        this.letPlainCallsPass(this.functionsOn(turn.accesses), turn.number);
      });
    }
  }

  /** A function that has returned by then did not await its calls, so they need not pass it. */
  afterMicrotasks(callback: () => void): void {
    const { runtime } = this.calls;
    if (runtime.defer === undefined) runtime.after(0, callback);
    else runtime.defer(callback);
  }

  letPlainCallsPass(functions: readonly Turn[], numberMax: number): void {
    for (const turn of functions) {
      turn.yieldsUpTo = Math.max(turn.yieldsUpTo, numberMax);
      this.wake(turn);
    }
  }

  /** Records a write, so that later transactions that have missed it run again. */
  recordCommit({ accesses, isPlain, number }: Turn): void {
    this.lastCommit.next = { number, accesses, isPlain, next: null };
    this.lastCommit = this.lastCommit.next;
  }

  /** Waits for the schemas of a call. They may read its keys, so reads overtake a slow one. */
  async waitForSchemas<Result>(turn: Turn, validating: Promise<Result>): Promise<Result> {
    try {
      return await waitForCaller(this.calls.runtime, turn.deadline, validating, "a schema", () =>
        turn.setBypass(turn, { ...NO_BYPASS, reads: true }),
      );
    } finally {
      turn.setBypass(turn, NO_BYPASS);
    }
  }

  leave(turn: Turn): void {
    if (!this.functions.isEmpty && turn.isPlain && turn.isWrite) this.recordCommit(turn);
    if (!turn.isPlain) this.stalled.delete(turn);
    turn.hasLeft = true;
    turn.chain = null;
    // A line can hold the turn for a while, which must not retain its value or other turns.
    turn.measure = null;
    turn.caller = null;
    turn.followed = NO_TURNS;
    for (const line of turn.lines) line.onLeft();
    this.wake(turn);
  }

  /** Returns `options` with the time that is left after a wait. Throws if the wait has failed. */
  resume<Options extends CallOptions>(turn: Turn, isReleased: boolean, options: Options): Options {
    const { deadline } = turn;
    if (!isReleased) throw this.errorAfterWait(deadline, !turn.isWrite);
    return { ...options, timeoutMs: Math.max(1, deadline.endsAtMs - this.calls.runtime.nowMs()) };
  }

  /** Resolves to false if the call is aborted or runs out of time first. */
  waitToSend(turn: Turn, deadline = turn.deadline): true | Promise<boolean> {
    turn.chain = null;
    turn.previous = null;
    // Every call that writes is in `writes`, so this one and all others only read.
    if (this.writes.isEmpty && this.functions.isEmpty) return true;
    return this.wait(turn, () => this.release(turn), deadline);
  }

  /** Waits until `findBlocker` finds none. Returns true at once if there is none now. */
  wait(
    turn: Turn,
    findBlocker: () => Turn | undefined,
    deadline: Deadline,
  ): true | Promise<boolean> {
    const first = findBlocker();
    if (first === undefined) return true;
    if (deadline.signal?.aborted) return Promise.resolve(false);
    const { runtime } = this.calls;
    const reservedMs = reservedMsOf(deadline);
    const leftMs = () => deadline.endsAtMs - reservedMs - runtime.nowMs();
    return new Promise((resolve) => {
      let isOver = false;
      const finish = (isReleased: boolean) => {
        isOver = true;
        turn.setBypass(check, NO_BYPASS);
        cancelTimer();
        stopListening();
        resolve(isReleased);
      };
      const startTimer = (): (() => void) =>
        afterRunning(runtime, Math.max(0, leftMs()), [deadline], () => {
          if (leftMs() < 1) finish(false);
          else cancelTimer = startTimer();
        });
      let cancelTimer = startTimer();
      const stopListening = onAbort(runtime, deadline.signal, () => finish(false));
      const waitFor = (blocker: Turn) => {
        blocker.waiters.push(check);
        turn.setBypass(check, blocker.bypass);
      };
      const check = () => {
        if (isOver) return;
        const blocker = findBlocker();
        if (blocker === undefined) finish(true);
        else waitFor(blocker);
      };
      waitFor(first);
    });
  }

  errorAfterWait({ signal }: Deadline, isRead: boolean): ClientError {
    const [code, detail] = signal?.aborted
      ? (["aborted", "the caller aborted the call"] as const)
      : (["timeout", "the call timed out waiting for earlier calls on its keys"] as const);
    const retryable = code === "timeout";
    if (!isRead) return unsentError(code, detail, retryable);
    const context = contextWithoutAttempt(this.calls.endpoints.current);
    return clientError(code, context, { detail, outcome: "not_applied", retryable });
  }

  /**
   * Lets the waiters of a turn check again at the end of this turn of the event loop. By then, the
   * callers of a finished batch have made their next calls, which join the same chain.
   */
  wake(turn: Turn): void {
    if (turn.waiters.length === 0) return;
    const { woken } = this;
    const isScheduled = woken.length > 0;
    for (const waiter of turn.waiters) woken.push(waiter);
    turn.waiters = [];
    if (isScheduled) return;
    const run = () => {
      // A call that is released wakes its own waiters, which this loop then reaches too.
      for (const waiter of woken) waiter();
      woken.length = 0;
    };
    const { defer } = this.calls.runtime;
    if (defer === undefined) void Promise.resolve().then(run);
    else defer(run);
  }

  /** Returns an earlier call that conflicts with `turn` and is not part of `chain`. */
  findBlocker(turn: Turn, chain: Chain | null = null): Turn | undefined {
    const blocks = (earlier: Turn) =>
      (chain === null || earlier.chain !== chain) && earlier.blocks(turn);
    const inLine = (line: Line<Turn>) => line.findBefore(turn, blocks);
    const ifUndecided = (line: Line<Turn>) =>
      line.findBefore(turn, (earlier) => earlier.isUndecided && blocks(earlier));
    for (const access of turn.accesses) {
      const blocker =
        this.writes.find(access, inLine) ??
        this.functions.find(access, access.isWrite ? inLine : ifUndecided) ??
        (access.isWrite ? this.allReads().find(access, inLine) : undefined);
      if (blocker !== undefined) return blocker;
    }
    return turn.followed.findLast((one) => one.number < turn.number && !one.hasLeft && blocks(one));
  }

  /** Lets a call start or join a chain, or returns the call that it must wait for. */
  private release(turn: Turn): Turn | undefined {
    const blocker = this.findBlocker(turn);
    const { isWrite } = turn;
    if (blocker === undefined) {
      // A read that is first in its batch bypasses the log, so no write can name it.
      if (turn.measure === null || !isWrite) return undefined;
      turn.chain = { members: [turn], length: 0, isOpen: true };
    } else {
      const { chain } = blocker;
      // A read is cheaper outside the log, so it joins only to spare a later write the wait.
      if (!chain?.isOpen || !(isWrite || this.hasLaterWrite(turn))) return blocker;
      const other = this.findBlocker(turn, chain);
      if (other !== undefined || !this.extend(chain, turn)) return other ?? blocker;
    }
    this.wake(turn);
    return undefined;
  }

  private hasLaterWrite({ accesses, number }: Turn): boolean {
    const isLater = ({ turns }: Line<Turn>) => (turns.at(-1)?.number ?? 0) > number || undefined;
    return accesses.some((access) => this.writes.find(access, isLater));
  }

  /** Adds a call to a chain if its batch has space. */
  private extend(chain: Chain, turn: Turn): boolean {
    const { members } = chain;
    const last = members.at(-1);
    if (last?.chain !== chain || last.number > turn.number) return false;
    if (members.length === BATCH_OPERATIONS_MAX || !this.calls.ordersWrites) return false;
    const lineLength = (one: Turn) => (one.measure?.() ?? Number.POSITIVE_INFINITY) + LINE_OVERHEAD;
    const length = (members.length === 1 ? lineLength(last) : chain.length) + lineLength(turn);
    if (length > BATCH_LENGTH_MAX) return false;
    chain.length = length;
    members.push(turn);
    turn.followed = members;
    turn.chain = chain;
    turn.previous = last.ticket;
    return true;
  }
}
