/**
 * The admission queues of writes. A front end needs memory before it reads a medium or large body.
 * Every write needs a slot, for which it waits unless `slots.isOpen`.
 */
import type { BudgetUsage } from "../../model/shares";
import { LargeTransfers } from "../admission/large-transfers";
import { MediumTransfers } from "../admission/medium-transfers";
import type { MemoryQueue } from "../admission/memory-queue";
import { SlotQueue } from "../admission/slot-queue";
import type { AdmissionLimits, AdmissionParts } from "../admission/wait-list";
import type { Module } from "../raft/module";
import { queueFullError } from "../requests/request-queue";

/** A write occupies a slot for as long as it is in this queue. */
interface WriteQueue {
  readonly free: number;
  usage(name: "writes"): BudgetUsage;
}

export interface WriteAdmissionOptions extends AdmissionParts {
  readonly limits: AdmissionLimits & { readonly proposalsMax: number };
}

export class WriteAdmission implements Module {
  readonly slots: SlotQueue;
  readonly mediumBodies: MemoryQueue;
  readonly largeBodies: MemoryQueue;
  readonly #limits: AdmissionLimits;

  /** `queue` is a function because the write queue is built later: its own writes wait here too. */
  constructor({ clock, deadlines, limits }: WriteAdmissionOptions, queue: () => WriteQueue) {
    const common = { clock, deadlines, limits, buffered: { bytes: 0 } };
    const outcome = "not_applied";
    this.#limits = limits;
    this.slots = new SlotQueue({
      ...common,
      noSlot: queueFullError("writes", limits.proposalsMax, outcome),
      freeSlots: () => queue().free,
      slotHolders: () => queue().usage("writes").holders,
    });
    this.mediumBodies = new MediumTransfers({ ...common, budget: "medium_requests", outcome });
    this.largeBodies = new LargeTransfers({ ...common, budget: "large_requests", outcome });
  }

  /** The number of writes that wait in any queue. */
  get waiting(): number {
    return this.slots.waiting + this.mediumBodies.waiting + this.largeBodies.waiting;
  }

  /** Returns the queue in which a medium or large body waits. */
  queueFor(bodyBytes: number): MemoryQueue {
    return bodyBytes <= this.#limits.smallBytesMax ? this.mediumBodies : this.largeBodies;
  }

  stop(): void {
    for (const queue of [this.slots, this.mediumBodies, this.largeBodies]) queue.stop();
  }
}
