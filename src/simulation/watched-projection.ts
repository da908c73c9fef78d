import type { CommandResult } from "../model/command";
import type { LogEntry } from "../model/types";
import { type KvProjection, UNFINISHED } from "../store/kv/kv-projection";

/** Calls `onApplied` with each applied entry and its result. */
export function watchProjection(
  projection: KvProjection,
  onApplied: (entry: LogEntry, result: CommandResult | null) => void,
): KvProjection {
  // Look the method up on each call, because the prototype may be instrumented too.
  const ofClass: KvProjection = Object.getPrototypeOf(projection);
  projection.apply = ((entry: LogEntry, unitsMax: number = Number.POSITIVE_INFINITY) => {
    const result = ofClass.apply.call(projection, entry, unitsMax);
    if (result !== UNFINISHED) onApplied(entry, result);
    return result;
  }) as KvProjection["apply"];
  return projection;
}
