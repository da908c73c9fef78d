import type { Clock } from "../../actors/runtime/clock";

/** Lets tasks take turns in the order of their arrival. */
export class Mutex {
  readonly #waiters = new Set<() => void>();
  #isLocked = false;

  constructor(private readonly clock: Clock) {}

  /** Returns false if the turn has not come within the timeout. Otherwise, call `unlock` once. */
  async lock(timeoutMs: number): Promise<boolean> {
    if (!this.#isLocked) {
      this.#isLocked = true;
      return true;
    }
    const { promise, resolve } = Promise.withResolvers<boolean>();
    const timer = this.clock.setTimeout(() => resolve(!this.#waiters.delete(wake)), timeoutMs);
    const wake = () => {
      this.clock.clearTimeout(timer);
      resolve(true);
    };
    this.#waiters.add(wake);
    return promise;
  }

  unlock(): void {
    const [wake] = this.#waiters;
    this.#isLocked = wake !== undefined;
    if (wake === undefined) return;
    this.#waiters.delete(wake);
    wake();
  }
}
