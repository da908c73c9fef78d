/**
 * A pure pseudo-random generator (sfc32, from Doty-Humphrey's PractRand). Each call takes a state
 * and returns the next one, so a machine keeps its randomness in its context and a seed reproduces
 * a run.
 */

/** Four unsigned 32-bit words. */
export type RandomState = readonly [number, number, number, number];

/** Derives a state from a seed by hashing it with FNV-1a and running sfc32 for 15 rounds. */
export function seedRandom(seed: number | string): RandomState {
  const text = String(seed);
  let a = 0x811c9dc5;
  let b = 0x9e3779b9;
  for (let i = 0; i < text.length; i++) {
    const code = text.charCodeAt(i);
    a = Math.imul(a ^ code, 0x01000193);
    b = Math.imul(b ^ code, 0x85ebca6b);
  }
  let state: RandomState = [a >>> 0, b >>> 0, text.length, 1];
  for (let i = 0; i < 15; i++) state = drawRandom(state)[1];
  return state;
}

/** Returns a value in [0, 1) and the next state. */
export function drawRandom(state: RandomState): readonly [number, RandomState] {
  const [a, b, c, counter] = state;
  const sum = (a + b + counter) >>> 0;
  return [
    sum / 4294967296,
    [
      (b ^ (b >>> 9)) >>> 0,
      (c + (c << 3)) >>> 0,
      (((c << 21) | (c >>> 11)) + sum) >>> 0,
      (counter + 1) >>> 0,
    ],
  ];
}

export interface BackoffBounds {
  readonly backoffMsMin: number;
  readonly backoffMsMax: number;
}

/**
 * Returns the delay in milliseconds after `failures` consecutive failures (at least 1). It uses
 * exponential backoff with jitter, so that nodes that disconnect together do not retry together.
 */
export function drawBackoff(
  { backoffMsMin, backoffMsMax }: BackoffBounds,
  failures: number,
  random: RandomState,
): readonly [number, RandomState] {
  const ceiling = Math.min(backoffMsMax, backoffMsMin * 2 ** (failures - 1));
  return jitter(ceiling, random);
}

/** Returns a random delay between `ceilingMs / 2` and `ceilingMs`. */
export function jitter(ceilingMs: number, random: RandomState): readonly [number, RandomState] {
  const [value, next] = drawRandom(random);
  return [Math.round(ceilingMs * (0.5 + value / 2)), next];
}
