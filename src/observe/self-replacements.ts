/** Reports that this node has recently replaced itself because its data was damaged. */

import type { Clock } from "../actors/runtime/clock";
import { duration } from "../actors/runtime/status-messages";
import { gauge, type Metric } from "../base/metric";
import { recentReplacements } from "../store/directory/damage-records";
import type { FileSystem } from "../store/ports";
import type { HealthCheck } from "./why/evidence";

export class SelfReplacements {
  /** Records are added only before a start, so once there are none, the disk is not read again. */
  #timesMs: readonly number[] | null = null;

  constructor(
    private readonly files: FileSystem | null,
    private readonly clock: Pick<Clock, "wallMs">,
  ) {}

  metric(): Metric {
    const help = "Replacements of this node after damage to its data, in the last 24 hours";
    return gauge("balsa_recent_self_replacements", help, this.#read().length);
  }

  explain(): readonly HealthCheck[] {
    const timesMs = this.#read();
    if (timesMs.length === 0) return [];
    const agoMs = Math.max(0, this.clock.wallMs() - Math.max(...timesMs));
    const says =
      `this node replaced itself ${duration(agoMs)} ago, because its data was damaged or rolled ` +
      "back: check its disk, then delete the damage-* files in its data directory";
    return [{ about: "damage", ok: false, says, numbers: { replacements: timesMs.length } }];
  }

  #read(): readonly number[] {
    if (this.files === null || this.#timesMs?.length === 0) return [];
    try {
      this.#timesMs = recentReplacements(this.files, this.clock.wallMs());
    } catch {
      // Diagnostics must work on a failing disk, so the previous result stands.
    }
    return this.#timesMs ?? [];
  }
}
