/**
 * The messages that hold memory while they cross one connection in one direction. They take turns,
 * so on a slow link each one moves rarely. The progress of any therefore counts for all.
 */

/** Reporting to all after each frame would take quadratic time. */
const REPORT_MS = 100;

export class Transfers {
  readonly #listeners = new Set<() => void>();
  #reportedMs = Number.NEGATIVE_INFINITY;

  /** Adds a transfer, or reports its progress. Either calls `listener`. */
  report(listener: () => void): void {
    const isNew = !this.#listeners.has(listener);
    if (isNew) this.#listeners.add(listener);
    listener();
    if (isNew || performance.now() - this.#reportedMs < REPORT_MS) return;
    this.#reportedMs = performance.now();
    for (const other of this.#listeners) other();
  }

  delete(listener: () => void): void {
    this.#listeners.delete(listener);
  }
}
