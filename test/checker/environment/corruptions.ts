/** Ways to corrupt the disk of a stopped node. */
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { HARD_STATE_FILE, slotOffset } from "../../../src/store/directory/hard-state";
import { IDENTITY_FILE } from "../../../src/store/directory/identity";

/** An offset within the first record of each file. */
const RECORD_OFFSET = 30;

/** Each flips a bit in one kind of file, and in its second copy if there is one. */
export const corruptions = {
  log({ disk }: SimulatedNode, bit = 0): void {
    // A node that has received no entry yet has no segment.
    const first = disk.list().find((name) => name.startsWith("log-"));
    if (first !== undefined) disk.flipBit(first, RECORD_OFFSET, bit);
  },
  hardState({ disk }: SimulatedNode, bit = 0): void {
    for (const slot of [0, 1]) disk.flipBit(HARD_STATE_FILE, slotOffset(slot) + 12, bit);
  },
  identity({ disk }: SimulatedNode, bit = 0): void {
    disk.flipBit(IDENTITY_FILE, RECORD_OFFSET, bit);
  },
  snapshots({ disk }: SimulatedNode, bit = 0): void {
    const names = disk.list().filter((name) => /^snapshot-.*\.balsa$/.test(name));
    for (const name of names) disk.flipBit(name, RECORD_OFFSET, bit);
  },
};

export type Corruption = keyof typeof corruptions;

/** A restart can never repair these. It replaces corrupt snapshots if the log is complete. */
export const FATAL_CORRUPTIONS = ["log", "hardState", "identity"] as const;
