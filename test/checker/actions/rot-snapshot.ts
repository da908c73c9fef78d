import type { SimulatedNode } from "../../../src/simulation/node/node";
import { snapshotName } from "../../../src/store/snapshots/snapshot-file";
import { type BitFlip, drawBitFlip } from "../environment/bit-flip";
import type { Run } from "../run";
import type { ActionKind } from "../scenario";

/**
 * A bit flips in a stopped node's newest snapshot. The node recovers from an older snapshot and the
 * log if it can. Otherwise it reports the damage and refuses to start.
 */
export const rotSnapshot: ActionKind<BitFlip> = {
  name: "rotSnapshot",
  group: "fault",
  draw: drawBitFlip,
  perform(run, { node, place, bit, downMs }) {
    const victim = run.target(node);
    if (!rotNewestSnapshot(run, victim, { place, bit })) return;
    victim.kill();
    run.later(downMs, () => victim.boot());
  },
};

/** Flips a bit in the newest snapshot of a running node. Returns whether it did. */
export function rotNewestSnapshot(
  run: Run,
  victim: SimulatedNode,
  { bit, place }: Pick<BitFlip, "bit" | "place">,
): boolean {
  const [newest, older] = victim.running?.snapshots.published ?? [];
  if (!victim.running || newest === undefined) return false;
  const hasFallback = older !== undefined && !run.rottenOf(victim).has(snapshotName(older));
  const isReplaceable = victim.running.log.baseIndex <= (hasFallback ? older.lastIndex : 0);
  if (!isReplaceable && !run.allowForgetting(victim, "snapshot")) return false;
  run.rot(victim, snapshotName(newest), { offset: Math.floor(place * newest.byteLength), bit });
  return true;
}
