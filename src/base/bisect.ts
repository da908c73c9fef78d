/**
 * Binary search. Returns the first index in [low, high) that fails the test, or `high` if all pass.
 * All indexes that pass must come first.
 *
 *     const sorted = [10, 20, 30, 40];
 *     bisect(0, sorted.length, (index) => sorted[index] < 25); // 2
 */
export function bisect(low: number, high: number, test: (index: number) => boolean): number {
  // The result is often at one of the ends.
  if (low === high || !test(low)) return low;
  if (test(high - 1)) return high;
  let [passing, failing] = [low, high - 1];
  while (failing - passing > 1) {
    const middle = Math.floor((passing + failing) / 2);
    if (test(middle)) passing = middle;
    else failing = middle;
  }
  return failing;
}
