/** Draws the limits of a scenario's nodes. */

import type { Seeded } from "../../src/simulation/seeded";

/** A missing limit has its default. */
export interface DrawnLimits {
  /** The memory quota of every node. The operator lifts it for the liveness phase. */
  readonly quotaBytes?: number;
}

/** Fraction of runs with a memory quota, among those without an upgrade. */
const QUOTA_CHANCE = 0.15;

export function drawLimits(random: Seeded, isEarlier: boolean): DrawnLimits {
  const quota = random.fork("quota");
  if (isEarlier || !quota.chance(QUOTA_CHANCE)) return {};
  return { quotaBytes: quota.pick([8_000, 25_000, 60_000]) };
}
