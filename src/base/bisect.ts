/**
 * Returns the first rank in [low, high) that fails the test, or `high`. All ranks that pass must
 * come first. Both ends are tried before the binary search, because the result is often there.
 */
export function bisect(low: number, high: number, test: (rank: number) => boolean): number {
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
