/** Reproducible randomness for tests. */
export interface SeededRandom {
  readonly seed: number;
  /** Uniform in [0, 1). */
  readonly random: () => number;
  /** Uniform in 0…`bound` - 1. */
  readonly below: (bound: number) => number;
  readonly pick: <T>(choices: readonly T[]) => T;
}

/** Returns a generator for the seed `TEST_SEED`, or for seed 1 if that is not set. */
export function seededRandom(label = "test"): SeededRandom {
  const chosen = process.env.TEST_SEED;
  if (chosen === undefined) return randomFrom(1);
  console.log(`${label}: TEST_SEED=${chosen}`);
  return randomFrom(Number(chosen));
}

/** The generator of one seed (mulberry32). */
export function randomFrom(seed: number): SeededRandom {
  let state = seed | 0;
  const random = (): number => {
    state = (state + 0x6d2b79f5) | 0;
    let mixed = Math.imul(state ^ (state >>> 15), 1 | state);
    mixed = (mixed + Math.imul(mixed ^ (mixed >>> 7), 61 | mixed)) ^ mixed;
    return ((mixed ^ (mixed >>> 14)) >>> 0) / 2 ** 32;
  };
  const below = (bound: number): number => Math.floor(random() * bound);
  const pick = <T>(choices: readonly T[]): T => choices[below(choices.length)] as T;
  return { seed, random, below, pick };
}
