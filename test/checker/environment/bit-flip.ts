import type { Seeded } from "../../../src/simulation/runtime/seeded";
import { drawTarget, type Plan, type Target } from "../scenario";

/** A bit flip on a node's disk, followed by a restart. */
export interface BitFlip {
  readonly node: Target;
  /** Relative position in the eligible bytes, from 0 to 1. */
  readonly place: number;
  readonly bit: number;
  readonly downMs: number;
}

export const drawBitFlip = (random: Seeded, plan: Plan): BitFlip => ({
  node: drawTarget(random, plan),
  place: random.next(),
  bit: random.whole(0, 7),
  downMs: random.whole(10, 500),
});
