/** Interleaves measurements so that compared ones run back to back. */

/** Rotates a list, so that no item is always first. */
export const rotated = <Item>(items: readonly Item[], by: number): readonly Item[] =>
  items.map((_, at) => items[(at + by) % items.length] as Item);

/**
 * In each round, runs every variant on every contestant in rotating order (A B, then B A), so that
 * background noise affects all of them equally.
 */
export async function runInterleaved<Variant, System>(
  {
    rounds,
    variants,
    systems,
  }: {
    readonly rounds: number;
    readonly variants: readonly Variant[];
    readonly systems: readonly System[];
  },
  measure: (turn: {
    readonly round: number;
    readonly variant: Variant;
    readonly system: System;
  }) => Promise<void>,
): Promise<void> {
  for (let round = 1; round <= rounds; round++) {
    for (const [at, variant] of variants.entries()) {
      for (const system of rotated(systems, round - 1 + at)) {
        await measure({ round, variant, system });
      }
    }
  }
}
