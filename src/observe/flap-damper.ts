/**
 * Keeps a machine that flaps from pushing everything else out of the journal. Each machine has a
 * token bucket. With its last token it enters the state `flapping`, in which nothing is recorded,
 * and it leaves that state once it is steady and has tokens again.
 */

import { duration, formatCount } from "../actors/runtime/status-messages";
import { FLAPPING } from "../model/conditions";
import type { TransitionFields } from "./machine-tracker";
import type { Transition } from "./transitions";

/** How many transitions of one machine are recorded in quick succession. */
export const FLAP_BURST = 100;
/** Beyond the burst, one transition per machine is recorded in this time. */
export const FLAP_REFILL_MS = 60_000;
/** A flapping machine is steady once it has kept its state for this long. */
export const STEADY_MS = 10_000;

interface Bucket {
  /** When the bucket will be full again. */
  fullAtMs: number;
  /** The latest change and the number of changes, while the machine flaps. */
  held: { readonly last: TransitionFields; readonly atMs: number; readonly count: number } | null;
}

export class FlapDamper {
  readonly #buckets = new Map<string, Bucket>();

  constructor(
    private readonly nowMs: () => number,
    private readonly write: (fields: TransitionFields) => Transition,
  ) {}

  /** Returns null if the transition was not recorded, because its machine flaps. */
  record(fields: TransitionFields): Transition | null {
    const atMs = this.nowMs();
    const bucket = this.#buckets.getOrInsert(fields.machine, { fullAtMs: atMs, held: null });
    if (bucket.held === null && hasSpareToken(bucket, atMs)) return this.#spend(bucket, fields);
    if (bucket.held === null) {
      const reason = `changes too often to record each change; the latest: ${fields.reason}`;
      this.#spend(bucket, { ...fields, event: FLAPPING, to: FLAPPING, cause: null, reason });
    }
    bucket.held = { last: fields, atMs, count: (bucket.held?.count ?? 0) + 1 };
    return null;
  }

  /** Records the state of each machine that has stopped flapping. Call it periodically. */
  settle(): void {
    const nowMs = this.nowMs();
    for (const [machine, bucket] of this.#buckets) {
      const { held } = bucket;
      if (held === null) {
        if (bucket.fullAtMs <= nowMs) this.#buckets.delete(machine);
      } else if (nowMs - held.atMs >= STEADY_MS && hasSpareToken(bucket, nowMs)) {
        const changes = formatCount(held.count, "change", "changes");
        const steady = `steady for ${duration(nowMs - held.atMs)} after ${changes}`;
        const reason = `${steady}; the last: ${held.last.reason}`;
        bucket.held = null;
        // The times in a cause are relative to its record, which this one is not.
        this.#spend(bucket, { ...held.last, from: FLAPPING, event: "steady", cause: null, reason });
      }
    }
  }

  #spend(bucket: Bucket, fields: TransitionFields): Transition {
    bucket.fullAtMs = Math.max(bucket.fullAtMs, this.nowMs()) + FLAP_REFILL_MS;
    return this.write(fields);
  }
}

/** Whether a token is left besides the one that is reserved for entering `flapping`. */
const hasSpareToken = ({ fullAtMs }: Bucket, nowMs: number): boolean =>
  fullAtMs - nowMs <= (FLAP_BURST - 2) * FLAP_REFILL_MS;
