import { HARD_STATE_FILE, slotOffset } from "../../../src/store/directory/hard-state";
import { type ActionKind, drawTarget, type Target } from "../scenario";

interface Params {
  readonly node: Target;
  /** Which of the two copies of term and vote. */
  readonly place: number;
  /** Byte offset within the slot. */
  readonly offset: number;
  readonly bit: number;
  readonly downMs: number;
}

/** After this long without a write, both slots hold the same hard state. */
const QUIET_MS = 500;
/** Size of a slot's length, checksum and fields. */
const SLOT_BYTES = 64;

/** A bit flips in one of the two hard state slots. The node must use the other. */
export const rotSlot: ActionKind<Params> = {
  name: "rotSlot",
  group: "fault",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    place: random.whole(0, 1),
    offset: random.whole(0, SLOT_BYTES - 1),
    bit: random.whole(0, 7),
    downMs: random.whole(10, 500),
  }),
  perform(run, { node, place, offset, bit, downMs }) {
    const victim = run.target(node);
    const { disk, process } = victim;
    if (!disk.has(HARD_STATE_FILE)) return;
    const file = disk.file(HARD_STATE_FILE);
    const { written } = file;
    run.later(QUIET_MS, () => {
      const isQuiet = file.written === written && file.settled === written;
      if (!isQuiet || !process.isRunning || !disk.has(HARD_STATE_FILE)) return;
      victim.kill();
      disk.flipBit(HARD_STATE_FILE, slotOffset(place) + offset, bit);
      run.later(downMs, () => victim.boot());
    });
  },
};
