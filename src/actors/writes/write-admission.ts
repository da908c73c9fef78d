/**
 * The admission queues of writes. A front end must pass one before it reads a medium or large body,
 * and before a small write unless `slots.isOpen`.
 */
import type { BudgetUsage } from "../../model/shares";
import type { Module } from "../raft/module";
import { Admission, type AdmissionLimits, type AdmissionOptions } from "../requests/admission";
import { queueFullError } from "../requests/request-queue";

/** A write occupies a slot for as long as it is in this queue. */
interface WriteQueue {
  readonly free: number;
  usage(name: "writes"): BudgetUsage;
}

export interface WriteAdmissionOptions extends Pick<AdmissionOptions, "clock" | "deadlines"> {
  readonly limits: AdmissionLimits & { readonly proposalsMax: number };
}

export class WriteAdmission implements Module {
  /** Grants the slots of the write queue, and the memory of large bodies. */
  readonly slots: Admission;
  /** Grants the memory of medium bodies. Their writes need a slot afterwards. */
  readonly mediumBodies: Admission;
  readonly #limits: AdmissionLimits;

  /** `queue` is a function because the write queue is built later: its own writes wait here too. */
  constructor({ clock, deadlines, limits }: WriteAdmissionOptions, queue: () => WriteQueue) {
    const noSlot = queueFullError("writes", limits.proposalsMax, "not_applied");
    const common = { clock, deadlines, limits, noSlot };
    this.#limits = limits;
    this.slots = new Admission({
      ...common,
      budget: "large_requests",
      freeSlots: () => queue().free,
      slotHolders: () => queue().usage("writes").holders,
      sibling: () => this.mediumBodies,
    });
    this.mediumBodies = new Admission({
      ...common,
      budget: "medium_requests",
      freeSlots: () => Number.POSITIVE_INFINITY,
      sibling: () => this.slots,
    });
  }

  /** The number of writes that wait in either queue. */
  get waiting(): number {
    return this.slots.waiting + this.mediumBodies.waiting;
  }

  /** Returns the queue in which a body of this size waits. */
  queueFor(bodyBytes: number): Admission {
    const { smallBytesMax, uncountedBytesMax } = this.#limits;
    const isMedium = bodyBytes > uncountedBytesMax && bodyBytes <= smallBytesMax;
    return isMedium ? this.mediumBodies : this.slots;
  }

  stop(): void {
    this.slots.stop();
    this.mediumBodies.stop();
  }
}
