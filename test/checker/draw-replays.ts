/** Draws whether a scenario has restarts with long replays. */
import type { Seeded } from "../../src/simulation/runtime/seeded";
import { pickPriorities } from "./priorities";
import type { Setup } from "./scenario";

/** Fraction of runs with long replays, which add about two minutes each. */
const REPLAYS_CHANCE = 0.08;
/** Fraction of those runs that get priorities for this purpose. */
const PRIORITIES_CHANCE = 0.5;

export function drawReplays(random: Seeded): Pick<Setup, "hasLongReplays" | "priorities"> {
  if (!random.chance(REPLAYS_CHANCE)) return {};
  const hasPriorities = random.chance(PRIORITIES_CHANCE);
  return { hasLongReplays: true, ...(hasPriorities && { priorities: pickPriorities(random) }) };
}
