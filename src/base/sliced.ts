/** Work whose duration grows with the data. It runs in slices, with other events in between. */

/**
 * A computation that can pause at every `yield`. It yields the units of work done since the
 * previous one. A unit is the cost of visiting one key or of copying one KiB. Units are counted
 * instead of time so that simulations stay deterministic.
 */
export type Sliced<Result> = Generator<number, Result, void>;

export const isSliced = <Result>(value: Result | Sliced<Result>): value is Sliced<Result> =>
  typeof value === "object" && value !== null && Symbol.iterator in value;

/** Runs `work`, and then `next` with its result. */
export function* andThen<First, Result>(
  work: Sliced<First>,
  next: (first: First) => Result | Sliced<Result>,
): Sliced<Result> {
  const result = next(yield* work);
  return isSliced(result) ? yield* result : result;
}

/** Runs `work` until it returns or has done at least `unitsMax` units. It adds them to `meter`. */
export function runSlice<Result>(
  work: Sliced<Result>,
  unitsMax: number,
  meter?: { units: number },
): IteratorResult<number, Result> {
  for (let units = 0; ;) {
    const step = work.next();
    if (!step.done) units += step.value;
    if (!step.done && units < unitsMax) continue;
    if (meter !== undefined) meter.units += units;
    return step;
  }
}

/** Runs `work` without pausing. For tools, tests and work that is known to be small. */
export function runToEnd<Result>(work: Sliced<Result>): Result {
  for (;;) {
    const step = work.next();
    if (step.done) return step.value;
  }
}

/** The number of items that are sorted or merged in one step. */
const SORT_STEP_ITEMS = 512;

/** A stable merge sort. It returns a new array. */
export function* sortInSlices<Item>(
  items: readonly Item[],
  compare: (one: Item, other: Item) => number,
  start = 0,
  end = items.length,
): Sliced<Item[]> {
  if (end - start <= SORT_STEP_ITEMS) {
    yield end - start;
    return items.slice(start, end).sort(compare);
  }
  const middle = Math.floor((start + end) / 2);
  const left = yield* sortInSlices(items, compare, start, middle);
  const right = yield* sortInSlices(items, compare, middle, end);
  const merged: Item[] = [];
  for (let atLeft = 0, atRight = 0; merged.length < end - start;) {
    const [one, other] = [left[atLeft] as Item, right[atRight] as Item];
    const isLeft = atRight === right.length || (atLeft < left.length && compare(one, other) <= 0);
    merged.push(isLeft ? one : other);
    if (isLeft) atLeft++;
    else atRight++;
    // A comparison costs far less than visiting a key.
    if (merged.length % SORT_STEP_ITEMS === 0) yield SORT_STEP_ITEMS / 8;
  }
  return merged;
}
