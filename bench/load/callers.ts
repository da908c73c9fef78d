/** Sets and gets, in a closed or an open loop. */
import { quantile } from "../statistics";
import { type LoadReport, startStopwatch } from "./protocol";
import type { Store } from "./stores";
import { nextDocument, nextValue } from "./values";

export interface Calls {
  readonly call: "set" | "get";
  /** Calls cycle through this many keys. */
  readonly keys: number;
  readonly valueBytes: number;
  /** Whether the values compress well. By default, they are random. */
  readonly isCompressible?: boolean;
}

/** A closed loop: each caller makes its next call when the previous one has returned. */
export interface ClosedLoop extends Calls {
  readonly callers: number;
  /** The load stops at whichever of these limits it reaches first. */
  readonly seconds?: number;
  readonly count?: number;
}

/** An open loop: calls arrive independently, whether or not earlier ones have returned. */
export interface OpenLoop extends Calls {
  readonly perSecond: number;
  readonly seconds: number;
}

/** Calls `onArrival` once for each time on the clock of `nowMs`, in order. */
export type Scheduler = (timesMs: readonly number[], onArrival: (timeMs: number) => void) => void;

/** A clock that all threads share. */
export const nowMs = (): number => Number(process.hrtime.bigint()) / 1e6;

/**
 * A prime. The keys are scattered, but consecutive calls never share one, because etcd rejects a
 * transaction that sets a key twice.
 */
const KEY_STRIDE = 7_919;
/** The time that the scheduler gets before the first arrival. */
const LEAD_MS = 10;

export class Callers {
  #position = 0;
  #errors = 0;

  constructor(readonly store: Store) {}

  async runClosed(load: ClosedLoop): Promise<LoadReport> {
    const { callers, count = Infinity, seconds = Infinity } = load;
    const [stop, deadlineMs] = [startStopwatch(), performance.now() + seconds * 1_000];
    let started = 0;
    const runCaller = async (): Promise<void> => {
      while (started < count && performance.now() < deadlineMs) {
        started++;
        await this.#call(load);
      }
    };
    await Promise.all(Array.from({ length: callers }, runCaller));
    const errors = this.#takeErrors();
    return { operations: started - errors, errors, metrics: stop(started - errors) };
  }

  /** Latency counts from the scheduled arrival, so a stall is charged to every call it delays. */
  async runOpen(load: OpenLoop, schedule: Scheduler): Promise<LoadReport> {
    let atMs = nowMs() + LEAD_MS;
    // The gaps of a Poisson process are exponentially distributed.
    const timesMs = Array.from({ length: Math.ceil(load.perSecond * load.seconds) }, () => {
      atMs -= (Math.log(1 - Math.random()) * 1_000) / load.perSecond;
      return atMs;
    });
    const latenciesMs: number[] = [];
    await new Promise<void>((resolve) => {
      schedule(timesMs, async (timeMs) => {
        await this.#call(load);
        if (latenciesMs.push(nowMs() - timeMs) === timesMs.length) resolve();
      });
    });
    const errors = this.#takeErrors();
    const metrics = { p50Ms: quantile(latenciesMs, 0.5), p99Ms: quantile(latenciesMs, 0.99) };
    return { operations: timesMs.length - errors, errors, metrics };
  }

  async #call({ call, isCompressible, keys, valueBytes }: Calls): Promise<void> {
    this.#position = (this.#position + KEY_STRIDE) % keys;
    const key = `bench/${valueBytes}/${this.#position}`;
    const next = isCompressible ? nextDocument : nextValue;
    try {
      if (call === "set") await this.store.set(key, next(valueBytes));
      else if ((await this.store.get(key)) === null) throw new Error(`${key} does not exist`);
    } catch (error) {
      if (++this.#errors === 1) console.error(error);
    }
  }

  #takeErrors(): number {
    const errors = this.#errors;
    this.#errors = 0;
    return errors;
  }
}
