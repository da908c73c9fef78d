/** The term and vote that would survive a power loss now. */

import { type HardState, term } from "../../model/types";
import { HARD_STATE_FILE, slotOffset } from "../../store/directory/hard-state";
import { decodeSlot } from "../../store/directory/hard-state-slot";
import type { SimulatedDisk } from "./disk";
import type { StoredFile } from "./stored-file";

/** Upper bound on the size of a slot. */
const SLOT_BYTES_MAX = 128;

const blank: HardState = { term: term(0), votedFor: null };

/** Reads the disk directly instead of trusting the node's state. */
export class DurableHardState {
  #file: StoredFile | null = null;
  #settled = -1;
  #cached = blank;

  constructor(private readonly disk: SimulatedDisk) {}

  get(): HardState {
    const file = this.disk.durableFile(HARD_STATE_FILE);
    if (file === null) return blank;
    if (file === this.#file && file.settled === this.#settled) return this.#cached;
    this.#file = file;
    this.#settled = file.settled;
    const [a = null, b = null] = [0, 1].map((slot) =>
      decodeSlot(file.readDurable(slotOffset(slot), SLOT_BYTES_MAX)),
    );
    const newest = a !== null && (b === null || a.sequence > b.sequence) ? a : b;
    this.#cached = newest?.hardState ?? blank;
    return this.#cached;
  }
}
