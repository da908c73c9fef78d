/**
 * The workers that wait for one queue on this node, and the rule for waking them.
 *
 * A wake only makes a worker send a request, so a needless one is harmless. None is lost for
 * good, because the rule looks at the state and not at events: *while a claim would find a job, as
 * many free slots have a turn as there are jobs.* A worker's turn starts with its wake, and ends
 * with a claim or after `TURN_MS`. With two new jobs and the idle workers A, B and C:
 *
 *     time      event                         turns
 *     0         the jobs are added            A, B
 *     2 ms      A claims                      B
 *     100 ms    B is frozen, so it has not    C
 *
 * A lost event, a frozen worker and a node whose clock is behind therefore only delay a job. B is
 * now *silent*, like a worker that is closing. It is still woken, but its slots do not count until
 * it claims again, so it delays no further job.
 */
import type { Wake } from "../../model/queue/requests";
import type { Key, Revision } from "../../model/types";
import type { KvReader } from "../../store/kv/kv-reader";
import type { Clock } from "../runtime/clock";
import { DeadWorkers } from "./dead-workers";

/** How long a woken worker has to claim, and the least time between two wakes about its claims. */
export const TURN_MS = 100;
/** A worker remembers a wake for suspects while it waits for its client's permit. */
export const SUSPECT_REMINDER_MS = 3_000;
/** The longest wait for a delayed job, after which the wall clock is read again. */
const CLOCK_CHECK_MS = 60_000;

export interface Waiter {
  readonly worker: Key;
  /** How many jobs it runs at a time. */
  readonly max: number;
  readonly wake: (wake: Wake) => void;
}

interface Turn {
  /** How many jobs the worker is expected to take. */
  readonly slots: number;
  readonly endsAtMs: number;
}

export interface WaitingWorkersOptions {
  readonly clock: Clock;
  readonly projection: Pick<KvReader, "queues" | "revision">;
}

export class WaitingWorkers {
  readonly dead: DeadWorkers;
  readonly #queue: Key;
  readonly #options: WaitingWorkersOptions;
  /** The one that was woken last is at the end. */
  readonly #waiters = new Set<Waiter>();
  /** A repeated request can wait beside its original. */
  readonly #byWorker = new Map<Key, Set<Waiter>>();
  /** Oldest first. */
  private readonly turns = new Map<Waiter, Turn>();
  readonly #silent = new WeakSet<Waiter>();
  /** The workers whose claims or key have changed since the last check, with the revision. */
  readonly #changed = new Map<Key, Revision>();
  /** Those among them that wait here, and have not been notified. */
  readonly #unnotified = new Map<Key, Revision>();
  #notifyAtMs = 0;
  #recoverAtMs = 0;
  #remindAtMs = 0;
  #timer: { readonly handle: unknown; readonly atMs: number } | null = null;
  #isScheduled = false;
  #isClosed = false;

  constructor(queue: Key, options: WaitingWorkersOptions) {
    this.#queue = queue;
    this.#options = options;
    this.dead = new DeadWorkers(queue, options.projection.queues);
  }

  get size(): number {
    return this.#waiters.size;
  }

  add(waiter: Waiter): void {
    this.#waiters.add(waiter);
    this.#byWorker.set(waiter.worker, (this.#byWorker.get(waiter.worker) ?? new Set()).add(waiter));
    this.checkSoon();
  }

  remove(waiter: Waiter): void {
    const same = this.#byWorker.get(waiter.worker);
    if (same?.delete(waiter) && same.size === 0) this.#byWorker.delete(waiter.worker);
    this.#waiters.delete(waiter);
    if (this.turns.delete(waiter)) this.checkSoon();
  }

  close(): void {
    this.#isClosed = true;
    this.#setTimer(Number.POSITIVE_INFINITY);
  }

  /** A worker's key or one of its claims has changed. */
  onWorkerChanged(worker: Key, hasClaimed: boolean): void {
    this.#changed.set(worker, this.#options.projection.revision);
    if (!hasClaimed) return;
    // A worker that waits elsewhere has taken a job for which some turn was meant.
    for (const waiter of this.#byWorker.get(worker) ?? this.turns.keys().take(1)) {
      this.turns.delete(waiter);
      if (waiter.worker === worker) this.#silent.delete(waiter);
    }
  }

  /** Any key may have changed. */
  onAllChanged(): void {
    this.dead.searchAgain();
    for (const worker of this.#byWorker.keys()) this.onWorkerChanged(worker, false);
    this.checkSoon();
  }

  /** Checks once after all entries of this turn of the event loop. */
  checkSoon(): void {
    if (this.#isScheduled) return;
    this.#isScheduled = true;
    this.#options.clock.defer(() => {
      this.#isScheduled = false;
      if (!this.#isClosed) this.#check();
    });
  }

  /** Looks at the workers that have changed, so that `dead` is current. */
  noteChanges(): void {
    for (const [worker, revision] of this.#changed) {
      this.dead.check(worker);
      if (this.#byWorker.has(worker)) this.#unnotified.set(worker, revision);
    }
    this.#changed.clear();
  }

  #check(): void {
    const nowMs = this.#options.clock.nowMs();
    this.noteChanges();
    const hasOrphans = this.dead.findOrphans(1).length > 0;
    if (this.dead.isSearching) this.checkSoon();
    if (this.#waiters.size === 0) return;
    const nextMs = Math.min(
      this.#wakeForJobs(nowMs),
      hasOrphans ? this.#wakeForOrphans(nowMs) : Number.POSITIVE_INFINITY,
      this.#notifyOfClaims(nowMs),
    );
    // An earlier timer stays, because a busy queue would otherwise replace it for every entry.
    if (nextMs < (this.#timer?.atMs ?? Number.POSITIVE_INFINITY)) this.#setTimer(nextMs);
  }

  /** Like the next two methods, it returns when it must run again even if no key changes. */
  #wakeForJobs(nowMs: number): number {
    const { clock, projection } = this.#options;
    const { queues } = projection;
    const wallMs = Math.floor(clock.wallMs());
    let unserved = queues.countDue(this.#queue, wallMs);
    if (unserved === 0) this.turns.clear();
    for (const [waiter, { endsAtMs, slots }] of this.turns) {
      if (endsAtMs > nowMs) unserved -= slots;
      else if (this.turns.delete(waiter)) this.#silent.add(waiter);
    }
    const needsReminder = unserved > 0 && this.#startTurns(unserved, nowMs, wallMs);
    if (needsReminder && nowMs >= this.#remindAtMs) this.#remindAtMs = nowMs + SUSPECT_REMINDER_MS;
    const [oldest] = this.turns.values();
    const untilDueMs = queues.nextDueMs(this.#queue, wallMs) - wallMs;
    const dueAtMs =
      nowMs + (Number.isFinite(untilDueMs) ? Math.min(untilDueMs, CLOCK_CHECK_MS) : untilDueMs);
    return Math.min(
      oldest?.endsAtMs ?? dueAtMs,
      needsReminder ? this.#remindAtMs : dueAtMs,
      dueAtMs,
    );
  }

  /** Returns whether a silent worker waits while only suspects are left. */
  #startTurns(jobCount: number, nowMs: number, wallMs: number): boolean {
    const { queues } = this.#options.projection;
    let unserved = jobCount;
    let needsReminder = false;
    // A busy queue has no free slot, so it is not searched.
    let work: ReturnType<typeof queues.findWork> | undefined;
    for (const waiter of [...this.#waiters]) {
      if (this.turns.has(waiter)) continue;
      const freeSlots = waiter.max - queues.countClaims(this.#queue, waiter.worker);
      if (freeSlots <= 0) continue;
      work ??= queues.findWork(this.#queue, wallMs);
      if (work === null) break;
      if (work === "suspects" && this.#silent.has(waiter)) {
        needsReminder = true;
        if (nowMs < this.#remindAtMs) continue;
      }
      const slots = this.#silent.has(waiter) ? 0 : freeSlots;
      this.turns.set(waiter, { slots, endsAtMs: nowMs + TURN_MS });
      this.#wakeInTurn(waiter, work);
      unserved -= slots;
      if (unserved <= 0) break;
    }
    return needsReminder;
  }

  /** Any worker can recover jobs, even a full one. */
  #wakeForOrphans(nowMs: number): number {
    const [first] = this.#waiters;
    if (first !== undefined && nowMs >= this.#recoverAtMs) {
      this.#recoverAtMs = nowMs + TURN_MS;
      if (nowMs >= this.dead.takenUntilMs) this.#wakeInTurn(first, "orphans");
    }
    return this.#recoverAtMs;
  }

  /** A busy worker's own requests change its claims all the time, so these wakes are combined. */
  #notifyOfClaims(nowMs: number): number {
    if (this.#unnotified.size === 0) return Number.POSITIVE_INFINITY;
    if (nowMs < this.#notifyAtMs) return this.#notifyAtMs;
    this.#notifyAtMs = nowMs + TURN_MS;
    for (const [worker, revision] of this.#unnotified) {
      for (const waiter of this.#byWorker.get(worker) ?? []) {
        waiter.wake({ kind: "wake", reason: "claims", revision });
      }
    }
    this.#unnotified.clear();
    return Number.POSITIVE_INFINITY;
  }

  #wakeInTurn(waiter: Waiter, reason: Wake["reason"]): void {
    if (this.#waiters.delete(waiter)) this.#waiters.add(waiter);
    waiter.wake({ kind: "wake", reason, revision: this.#options.projection.revision });
  }

  #setTimer(atMs: number): void {
    const { clock } = this.#options;
    if (this.#timer !== null) clock.clearTimeout(this.#timer.handle);
    this.#timer = null;
    if (!Number.isFinite(atMs)) return;
    const fire = () => {
      this.#timer = null;
      this.#check();
    };
    this.#timer = {
      handle: clock.setTimeout(fire, Math.max(1, Math.ceil(atMs - clock.nowMs()))),
      atMs,
    };
  }
}
