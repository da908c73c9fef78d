import type { Running } from "../../../src/simulation/node/node";
import { snapshotName } from "../../../src/store/snapshots/snapshot-file";
import { type BitFlip, drawBitFlip } from "../environment/bit-flip";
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
    const [newest] = victim.running?.snapshots.published ?? [];
    if (!victim.running || newest === undefined) return;
    if (!isReplaceable(victim.running) && !run.allowForgetting(victim, "snapshot")) return;
    victim.kill();
    const offset = Math.floor(place * newest.byteLength);
    run.rot(victim, snapshotName(newest), { offset, bit });
    run.later(downMs, () => victim.boot());
  },
};

const isReplaceable = ({ log, snapshots }: Running): boolean =>
  log.baseIndex <= (snapshots.published[1]?.lastIndex ?? 0);
