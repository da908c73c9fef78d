import type { SimulatedNode } from "../../../src/simulation/node/node";
import { IDENTITY_FILE } from "../../../src/store/directory/identity";
import { RESERVE_FILE } from "../../../src/store/directory/reserve";
import type { Run } from "../run";
import { type ActionKind, drawTarget, type Target } from "../scenario";

interface Params {
  readonly node: Target;
  /** Remaining free space in bytes. */
  readonly room: number;
  readonly ms: number;
}

/** A disk is full for a while. The node must recover by itself. */
export const fullDisk: ActionKind<Params> = {
  name: "fullDisk",
  group: "fault",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    room: random.pick([0, 100, 3000]),
    ms: random.whole(50, 3000),
  }),
  perform(run, { node, room, ms }) {
    const victim = run.target(node);
    const { disk } = victim;
    // A node without a disk reserve may be unable to start.
    const isSpent = victim.running === null && !disk.has(RESERVE_FILE);
    if (!disk.has(IDENTITY_FILE) || isSpent) allowFailedStart(run, victim);
    // A named node without entries may discard its directory, and needs space for a new one.
    if (victim.naming !== null && victim.witness.durableIndex === 0) allowFailedStart(run, victim);
    // A named node that replaces itself also needs space. It has no identity until it rejoins.
    const isReplacing = () => victim.naming !== null && !disk.has(IDENTITY_FILE);
    run.exemptions.allowStop(victim, "noSpaceToStart", () => isFull(victim) && isReplacing());
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    disk.capacityBytes = disk.usedBytes + room;
    run.later(ms, () => {
      disk.capacityBytes = Number.POSITIVE_INFINITY;
      if (victim.end?.kind === "stopped") victim.boot();
    });
  },
};

export const isFull = ({ disk }: SimulatedNode): boolean => Number.isFinite(disk.capacityBytes);

/** Lets the node's start fail while its disk is full. */
export function allowFailedStart({ exemptions }: Run, node: SimulatedNode): void {
  exemptions.allowStop(node, "noSpaceToStart", () => isFull(node));
}
