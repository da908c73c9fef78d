import type { CommandResult } from "../../model/command";
import type { LogEntry } from "../../model/types";
import { type KvProjection, UNFINISHED } from "../../store/kv/kv-projection";

/** Reports each applied entry with its result, and each slice that leaves an entry unfinished. */
export function watchProjection(
  projection: KvProjection,
  onApplied: (entry: LogEntry, result: CommandResult | null) => void,
  onPartlyApplied: (entry: LogEntry) => void,
): KvProjection {
  // Look the method up on each call, because the prototype may be instrumented too.
  const ofClass: KvProjection = Object.getPrototypeOf(projection);
  projection.apply = ((entry: LogEntry, unitsMax: number = Number.POSITIVE_INFINITY) => {
    const result = ofClass.apply.call(projection, entry, unitsMax);
    if (result === UNFINISHED) onPartlyApplied(entry);
    else onApplied(entry, result);
    return result;
  }) as KvProjection["apply"];
  return projection;
}
