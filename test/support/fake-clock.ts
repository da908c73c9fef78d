import type { Clock } from "../../src/actors/runtime/clock";

interface Timer {
  readonly dueMs: number;
  readonly callback: () => void;
}

/** A clock that only a test advances. Each callback runs at the time it was due. */
export class FakeClock implements Clock {
  private now = 0;
  private readonly timers = new Set<Timer>();
  private deferred: (() => void)[] = [];

  nowMs = () => this.now;
  wallMs = () => this.now;

  setTimeout(callback: () => void, delayMs: number): Timer {
    const timer = { dueMs: this.now + delayMs, callback };
    this.timers.add(timer);
    return timer;
  }

  clearTimeout(timer: unknown): void {
    this.timers.delete(timer as Timer);
  }

  defer(callback: () => void): void {
    this.deferred.push(callback);
  }

  get pending(): number {
    return this.timers.size;
  }

  /** Runs what was deferred, and what that defers, until nothing is left. */
  settle(): void {
    for (let callback = this.deferred.shift(); callback; callback = this.deferred.shift()) {
      callback();
    }
  }

  /** One turn of the loop: runs what was deferred, and not what that defers. */
  turn(): void {
    for (const callback of this.deferred.splice(0)) callback();
  }

  advance(ms: number): void {
    const untilMs = this.now + ms;
    this.settle();
    while (this.fireNext(untilMs));
    this.now = untilMs;
  }

  /** Passes time without firing timers, as in a suspended process. They then fire late. */
  skip(ms: number): void {
    this.now += ms;
  }

  /** Fires timers until none is left. */
  run(): void {
    while (this.fireNext());
  }

  /** Fires the timer that is due first, and among equals the oldest. False if there is none. */
  fireNext(untilMs = Number.POSITIVE_INFINITY): boolean {
    let first: Timer | undefined;
    for (const timer of this.timers) {
      if (timer.dueMs <= untilMs && (!first || timer.dueMs < first.dueMs)) first = timer;
    }
    if (first === undefined) return false;
    this.now = Math.max(this.now, first.dueMs);
    this.timers.delete(first);
    first.callback();
    this.settle();
    return true;
  }
}
