/** Opens a directory for a salvage, and reads its identity and its hard state. */
import type { ClusterId } from "../../model/types";
import { CORRUPTION_MARKER_FILE } from "../directory/corruption-marker";
import { ROLLBACK_FILE } from "../directory/damage-records";
import { HARD_STATE_FILE, readHardState } from "../directory/hard-state";
import type { Slot } from "../directory/hard-state-slot";
import { IDENTITY_FILE, readIdentity } from "../directory/identity";
import { Segment } from "../log/segment";
import { findSnapshots } from "../snapshots/snapshot-file";
import type { DamagedDirectory } from "./damaged-directory";

export interface Source {
  readonly directory: DamagedDirectory;
  /** Null if the identity is damaged. */
  readonly clusterId: ClusterId | null;
  /** Null if the hard state is damaged. */
  readonly slot: Slot | null;
}

/** Returns null, and reports the reason, if the directory cannot contribute. */
export function openSource(
  directory: DamagedDirectory,
  { isAlone }: { isAlone: boolean },
): Source | null {
  const hasEntries = Segment.exist(directory) || findSnapshots(directory).length > 0;
  if (!hasEntries && !directory.exists(IDENTITY_FILE)) {
    directory.report("", "it has no node data; check the path and the mount");
    return null;
  }
  if (directory.exists(CORRUPTION_MARKER_FILE)) {
    const problem = "it marks the state as wrong; to use that data, salvage this directory alone";
    directory.report(CORRUPTION_MARKER_FILE, problem);
    if (!isAlone) return null;
  }
  if (directory.exists(ROLLBACK_FILE))
    directory.report(ROLLBACK_FILE, "it marks the directory as rolled back, so it may lack writes");
  return {
    directory,
    clusterId: directory.tolerate(IDENTITY_FILE, () => readIdentity(directory).clusterId),
    slot: directory.tolerate(HARD_STATE_FILE, () => readHardState(directory).slot),
  };
}
