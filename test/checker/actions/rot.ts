import { type BitFlip, drawBitFlip } from "../environment/bit-flip";
import { listSegments } from "../invariants/stored-log";
import type { ActionKind } from "../scenario";

/**
 * A bit flips in an older, fully durable segment. The node must recover its whole log, or report
 * the damage and refuse to start.
 */
export const rot: ActionKind<BitFlip> = {
  name: "rot",
  group: "fault",
  draw: drawBitFlip,
  perform(run, { node, place, bit, downMs }) {
    const victim = run.target(node);
    const segments = listSegments(victim.disk);
    const older = segments.slice(0, -1);
    const file = older[Math.floor(place * older.length)];
    if (file === undefined || !run.allowForgetting(victim, "log")) return;
    if (victim.running) victim.kill();
    const within = place * older.length - Math.floor(place * older.length);
    victim.disk.flipBit(file, Math.floor(within * victim.disk.file(file).size), bit);
    run.later(downMs, () => victim.boot());
  },
};
