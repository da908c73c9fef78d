/**
 * Decides when virtual time passes. It passes while the application waits for a call, and briefly
 * afterwards, so that watches and workers see the call's effects. Otherwise it stands still, and no
 * real timer keeps the process alive.
 */
import { TIMEOUT_MS_DEFAULT, TRY_TIMEOUT_MS_DEFAULT } from "../../client/model/limits";
import type { ClientNetwork } from "../clients/client-network";
import type { SimulatedCluster } from "../cluster/cluster";
import { nextTask } from "../cluster/run-async";
import { realTimer } from "../runtime/real-timers";
import type { SimulatedProcess } from "../runtime/simulated-process";
import { IDLE_MS, skipIdleTime } from "./idle-time";

/** Background work has settled once the clients have had no traffic for this long. */
const QUIET_MS = 25;
/** Background work that changes no key stops here even if it never becomes quiet. */
const SETTLE_MS_MAX = 1_000;
/** After a fault, background work may retry until the calls that it had started have timed out. */
const RECOVERY_MS = TIMEOUT_MS_DEFAULT + TRY_TIMEOUT_MS_DEFAULT;
/** A client with a timer this short is waiting for a response or is about to retry. */
const SHORT_TIMER_MS_MAX = TRY_TIMEOUT_MS_DEFAULT;
/** Without traffic, microtasks run only this often, because most events are heartbeats. */
const YIELD_EVERY_MS = 1_000;
/** The heartbeat interval of `balsa serve`, and so the precision of its cluster time. */
const CLUSTER_TIME_STEP_MS = 100;
/** The step in which virtual time follows real time. */
const PACE_MS = 10;
/** The resolution of the virtual clock. */
const TICK_MS = 0.001;

const clearInterval = realTimer("clearInterval");
const clearTimeout = realTimer("clearTimeout");
const setInterval = realTimer("setInterval");
const setTimeout = realTimer("setTimeout");

/**
 * How a pending call affects time. A `request` skips ahead to its response. A `timedWait` depends
 * on other code, which may be doing real work, so time passes at the speed of real time. A
 * `notification` skips ahead although no request is in flight, because a node sends it by itself.
 */
export type Demand = "request" | "timedWait" | "notification";

/** A pending call or timer of one client process. */
interface Claim {
  readonly process: SimulatedProcess;
}

export class TimeDriver {
  readonly #cluster: SimulatedCluster;
  readonly #network: ClientNetwork;
  readonly #demands: Record<Demand, Set<Claim>> = {
    request: new Set(),
    timedWait: new Set(),
    notification: new Set(),
  };
  /** Resolves the pending calls of `advance`. */
  readonly #sleepers = new Set<() => void>();
  readonly #shortTimers = new Set<Claim>();
  #trafficAtMs = 0;
  #settlesUntilMs = 0;
  #recoversUntilMs = 0;
  #pacedUntilMs = 0;
  #paceTimer: ReturnType<typeof setTimeout> | undefined;
  #isRunning = false;
  #isStopped = false;

  constructor(network: ClientNetwork) {
    this.#cluster = network.cluster;
    this.#network = network;
  }

  get #nowMs(): number {
    return this.#cluster.clock.nowMs;
  }

  /** Lets time pass until the returned function is called. Null only lets requests go out. */
  demand(process: SimulatedProcess, kind: Demand | null): () => void {
    const claim = { process };
    const claims = kind === null || process.isOver ? null : this.#demands[kind];
    claims?.add(claim);
    this.onProgress();
    return () => {
      claims?.delete(claim);
      this.onProgress();
    };
  }

  /** Resolves after `ms` of virtual time. */
  advance(ms: number): Promise<void> {
    return new Promise((resolve) => {
      this.#sleepers.add(resolve);
      this.#cluster.clock.schedule(ms, () => {
        this.#sleepers.delete(resolve);
        this.onProgress();
        resolve();
      });
      this.#wake();
    });
  }

  /** Sets a timer of the application, which does not move the clock. Returns its cancellation. */
  after(delayMs: number, callback: () => void): () => void {
    const event = this.#cluster.clock.schedule(delayMs, () => {
      this.onTraffic();
      callback();
    });
    return () => {
      event.isCancelled = true;
    };
  }

  /** Records a timer of a client. Returns a function to call when it fires or is cancelled. */
  onTimer(process: SimulatedProcess, delayMs: number, limitsCaller: boolean): () => void {
    const isShort = delayMs <= SHORT_TIMER_MS_MAX && !limitsCaller;
    if (!isShort || process.isOver) return () => {};
    const timer = { process };
    this.#shortTimers.add(timer);
    if (!this.#isRunning) this.onProgress();
    return () => this.#shortTimers.delete(timer);
  }

  /** A client has sent or received something, or one of its timers has fired. */
  onTraffic(): void {
    this.#trafficAtMs = this.#nowMs;
    // While time stands still, only the application can have caused it.
    if (!this.#isRunning) this.onProgress();
  }

  /** The application has acted or a key has changed, which may give background work more to do. */
  onProgress(): void {
    this.#trafficAtMs = this.#nowMs;
    this.#settlesUntilMs = this.#nowMs + SETTLE_MS_MAX;
    this.#wake();
  }

  /** Lets watches, workers and lock waiters reconnect or fail. */
  onFault(): void {
    this.#recoversUntilMs = this.#nowMs + RECOVERY_MS;
    this.onProgress();
  }

  /** Forgets the calls and timers of a process that has died. */
  onCrash(process: SimulatedProcess): void {
    for (const claims of [this.#shortTimers, ...Object.values(this.#demands)]) {
      for (const claim of claims) if (claim.process === process) claims.delete(claim);
    }
    this.onProgress();
  }

  stop(): void {
    this.#isStopped = true;
    clearTimeout(this.#paceTimer);
    for (const resolve of this.#sleepers) resolve();
  }

  #wake(): void {
    if (this.#isRunning || this.#isStopped) return;
    this.#isRunning = true;
    // An exception is a bug in Balsa. The test runner reports it as an unhandled rejection.
    void this.#run();
  }

  async #run(): Promise<void> {
    // Inside `expect(...).rejects`, Bun runs the next task only when something else wakes its event
    // loop. With an open server or a pending timer, each step would wait for up to a minute.
    const wakeUps = setInterval(() => {}, 1);
    try {
      for (await nextTask(); !this.#isStopped; await nextTask()) {
        const untilMs = this.#horizonMs();
        if (untilMs - this.#nowMs < TICK_MS) break;
        this.#runEvents(Math.min(untilMs, this.#nowMs + YIELD_EVERY_MS));
      }
    } finally {
      clearInterval(wakeUps);
    }
    this.#isRunning = false;
    this.#pace();
  }

  /** Runs events until `untilMs`, or until one of them may have queued a microtask. */
  #runEvents(untilMs: number): void {
    const cluster = this.#cluster;
    do {
      const wakes = this.#countWakes();
      cluster.step(Math.min(untilMs, this.#nowMs + CLUSTER_TIME_STEP_MS));
      // A node's timer wakes a worker for a due job. Only a microtask turns that into traffic.
      if (this.#countWakes() !== wakes) this.onTraffic();
      // Heartbeats also do this, but they are rare here, and TTLs would end late.
      cluster.leader()?.running?.actor.parts.time.advance();
      const isIdle = this.#nowMs > this.#trafficAtMs + IDLE_MS;
      if (isIdle && this.#sleepers.size > 0) skipIdleTime(this.#network);
    } while (untilMs - this.#nowMs >= TICK_MS && this.#nowMs > this.#trafficAtMs + QUIET_MS);
  }

  #countWakes(): number {
    let count = 0;
    for (const { running } of this.#cluster.nodes) {
      count += running?.actor.parts.queueWaiters.wakeCount ?? 0;
    }
    return count;
  }

  /** Returns the time up to which events may run now. */
  #horizonMs(): number {
    const hasShortTimer = this.#shortTimers.size > 0;
    const { notification, request } = this.#demands;
    if (this.#sleepers.size > 0 || notification.size > 0 || (request.size > 0 && hasShortTimer)) {
      return Number.POSITIVE_INFINITY;
    }
    const quietAtMs = Math.min(this.#trafficAtMs + QUIET_MS, this.#settlesUntilMs);
    return Math.max(quietAtMs, this.#pacedUntilMs, hasShortTimer ? this.#recoversUntilMs : 0);
  }

  /** Follows real time while a call waits for something other than a response. */
  #pace(): void {
    clearTimeout(this.#paceTimer);
    if (this.#isStopped || Object.values(this.#demands).every(({ size }) => size === 0)) return;
    this.#paceTimer = setTimeout(() => {
      this.#pacedUntilMs = this.#nowMs + PACE_MS;
      this.#wake();
    }, PACE_MS);
  }
}
