/** A suspect can hang, or wait for another one. After this time, the next starts beside it. */
export const SUSPECT_TURN_MS_MAX = 5 * 60_000;

/**
 * Lets a client run one suspect at a time, across all its workers.
 *
 * A *suspect* is a job that may have killed a worker. The jobs that were running when a process
 * died become due together. If they always ran together, one that kills the process would use up
 * the attempts of all.
 */
export class SuspectPermit {
  private holder: object | null = null;
  private waiters = new Set<() => void>();

  /** Returns whether `worker` has the permit. If not, `onFree` is called at the next release. */
  take(worker: object, onFree?: () => void): boolean {
    this.holder ??= worker;
    if (this.holder !== worker && onFree !== undefined) this.waiters.add(onFree);
    return this.holder === worker;
  }

  /** Has no effect if another worker has the permit. */
  release(worker: object): void {
    if (this.holder !== worker) return;
    const { waiters } = this;
    this.holder = null;
    this.waiters = new Set();
    for (const onFree of waiters) onFree();
  }
}
