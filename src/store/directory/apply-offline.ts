import { MalformedError } from "../../codec/byte-reader";
import { StartupError } from "../../model/errors";
import type { LogEntry } from "../../model/types";
import type { KvProjection } from "../kv/kv-projection";

/** Applies an entry of a stopped node. Throws `data_unreadable` if a later version wrote it. */
export function applyOffline(
  state: KvProjection,
  entry: LogEntry,
  command: "recover" | "salvage",
): void {
  try {
    state.apply(entry);
  } catch (error) {
    if (!(error instanceof MalformedError)) throw error;
    const cause = `entry ${entry.index} cannot be applied (${error.message})`;
    throw new StartupError(
      "data_unreadable",
      `${cause}: ${command} with the version that wrote it`,
    );
  }
}
