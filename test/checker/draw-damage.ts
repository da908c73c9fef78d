/** Draws the faults that need several steps or nodes, which independent faults rarely produce. */
import type { Seeded } from "../../src/simulation/runtime/seeded";
import { corruptCompared } from "./actions/corrupt-compared";
import { damageMajority } from "./actions/damage-majority";
import { DECAY_AFTER_MS, decaySnapshot } from "./actions/decay-snapshot";
import type { Action, ActionKind, Plan } from "./scenario";

export function drawDamage(random: Seeded, { id, setup }: Plan, durationMs: number): Action[] {
  const actions: Action[] = [];
  const sometimes = (kind: ActionKind, chance: number, atMs: number) => {
    const own = random.fork(kind.name);
    if (!own.chance(chance)) return;
    const plan = { id: id + actions.length, setup };
    actions.push({ id: plan.id, atMs, kind: kind.name, params: kind.draw(own, plan) });
  };
  const late = () => Math.round(durationMs * random.between(0.5, 0.8));
  sometimes(damageMajority, 0.03, late());
  sometimes(corruptCompared, 0.1, late());
  // At the very end, no further writes cause a snapshot that would hide the damaged one.
  sometimes(decaySnapshot, 0.1, random.pick([late(), durationMs - 1]) - DECAY_AFTER_MS);
  return actions;
}
