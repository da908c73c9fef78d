/**
 * Decides whether a node with `--name` may *replace itself* after it finds its data damaged: it
 * joins its cluster again as a new member, sets its files aside, and gets the data from the leader.
 *
 * That loses no acknowledged write, because the node has no vote in its own replacement: the leader
 * has every committed entry, and a majority of the other voters stores the replacement before any
 * file is renamed. A damaged node never reports itself as empty, so it cannot help to found a
 * cluster. Unless its identity is unreadable, it joins only the cluster that its data belongs to.
 */
import type { Damage } from "../../machines/enrollment/survey";
import type { Naming } from "../../model/enrollment";
import { FatalError, StartupError } from "../../model/errors";
import type { NodeId } from "../../model/types";
import {
  createRollbackMarker,
  prepareDamageRecord,
  ROLLBACK_FILE,
  recentReplacements,
  SELF_REPLACEMENTS_MAX,
} from "../../store/directory/damage-records";
import { adviceToSalvage, describeWithAdvice } from "../../store/directory/data-files";
import { IDENTITY_FILE, readIdentity, type StoredIdentity } from "../../store/directory/identity";
import type { FileSystem } from "../../store/ports";
import type { Logger } from "../runtime/logger";

type TypedError = FatalError | StartupError;

/** The errors that mean that the stored data is wrong, so that a restart cannot help. */
const DAMAGE_CODES: readonly TypedError["code"][] = [
  "log_corrupted",
  "hard_state_corrupted",
  "snapshot_corrupted",
  "identity_corrupted",
  "copied",
];

const isDamage = (error: unknown): error is TypedError =>
  (error instanceof FatalError || error instanceof StartupError) &&
  DAMAGE_CODES.includes(error.code);

interface DamagedNode {
  readonly files: FileSystem;
  readonly logger: Logger;
  readonly naming: Naming;
}

/** Returns the damage if the node may replace itself, or null if the error stands. */
export function prepareReplacement(
  error: unknown,
  { files, logger, naming }: DamagedNode,
  wallMs: number,
): Damage | null {
  if (!isDamage(error) || naming.peers.length === 1) return null;
  const decline = (cause: string): null => {
    logger("error", `this node does not replace itself: ${cause}`);
    return null;
  };
  try {
    if (!files.exists(IDENTITY_FILE)) return null;
    const isOutdated = error.code === "copied";
    if (isOutdated) createRollbackMarker(files);
    const count = recentReplacements(files, wallMs).length;
    if (count >= SELF_REPLACEMENTS_MAX) {
      return decline(
        `it has done so ${count} times in 24 hours, so its disk is probably failing; replace ` +
          `the disk, or delete ${files.describe("damage-*")} to allow further attempts`,
      );
    }
    const { clusterId = null, diskId } = readIntactIdentity(files) ?? {};
    prepareDamageRecord(files);
    const lastResort = adviceToSalvage(files.describe(IDENTITY_FILE));
    return { clusterId, diskId, lastResort, cause: `${error.code}: ${error.message}`, isOutdated };
  } catch (failure) {
    return decline(`its data directory cannot be used: ${describeWithAdvice(failure)}`);
  }
}

/** Returns the stored node ID. Throws if the identity is corrupt or the data is rolled back. */
export function readUsableNodeId(files: FileSystem): NodeId {
  if (!files.exists(ROLLBACK_FILE)) return readIdentity(files).nodeId;
  const message =
    `${files.describe(ROLLBACK_FILE)} records that a peer has seen a later state of this node, ` +
    "so this data directory is an outdated copy";
  throw new StartupError("copied", message);
}

function readIntactIdentity(files: FileSystem): StoredIdentity | null {
  try {
    return readIdentity(files);
  } catch (error) {
    if (isDamage(error)) return null;
    throw error;
  }
}
