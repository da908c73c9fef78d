import type { CommandResult } from "../model/command";
import type { LogEntry } from "../model/types";
import type { KvProjection } from "../store/kv/kv-projection";

/** Tells of each entry that the projection has applied, and what it answered. */
export function watchProjection(
  projection: KvProjection,
  onApplied: (entry: LogEntry, result: CommandResult | null) => void,
): KvProjection {
  // Looked up at each call, because the class may be watched, too.
  const ofClass: KvProjection = Object.getPrototypeOf(projection);
  projection.apply = (entry) => {
    const result = ofClass.apply.call(projection, entry);
    onApplied(entry, result);
    return result;
  };
  return projection;
}
