/** Work whose duration grows with the data. It runs in slices, with other events in between. */

/**
 * A computation that can pause at every `yield`. It yields the units of work done since the
 * previous one. A unit is the cost of visiting one key or of copying one KiB. Units are counted
 * instead of time so that simulations stay deterministic.
 */
export type Sliced<Result> = Generator<number, Result, void>;

/** Runs `work` until it returns or has done at least `unitsMax` units. */
export function runSlice<Result>(
  work: Sliced<Result>,
  unitsMax: number,
): IteratorResult<number, Result> {
  for (let units = 0; ; ) {
    const step = work.next();
    if (step.done) return step;
    units += step.value;
    if (units >= unitsMax) return step;
  }
}

/** Runs `work` without pausing. For tools, tests and work that is known to be small. */
export function runToEnd<Result>(work: Sliced<Result>): Result {
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
  }
}
