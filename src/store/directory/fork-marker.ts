/**
 * The empty file that keeps a node from starting once it has committed writes that its cluster
 * lacks. Such a fork arises if the other nodes' disks are rolled back, and they continue without
 * those writes. This node may have the only copy, so an operator must choose which history to keep.
 */
import { FatalError } from "../../model/errors";
import type { FileSystem } from "../ports";
import { createMarker, recoverCommand, removeMarker } from "./data-files";

export const FORK_FILE = "forked.balsa";

export function createForkMarker(files: FileSystem): void {
  createMarker(files, FORK_FILE);
}

/** For a recovery, which makes this node's history that of the cluster. */
export function removeForkMarker(files: FileSystem): void {
  removeMarker(files, FORK_FILE);
}

/** Throws `FatalError` `history_forked` if the directory is marked. */
export function checkForkMarker(files: FileSystem): void {
  if (!files.exists(FORK_FILE)) return;
  throw historyForked(files.describe(""), `recorded in ${files.describe(FORK_FILE)}`);
}

export const historyForked = (directory: string, evidence: string): FatalError =>
  new FatalError(
    "history_forked",
    `this node has writes that the cluster lacks, as after a rollback of disks (${evidence})`,
    {
      nextStep:
        "choose one history. To give up these writes, move this data directory to a safe place " +
        "and replace the node. To keep them and give up the cluster's later writes, take a " +
        "backup, stop all nodes, move the others' directories away, and run " +
        `\`${recoverCommand(directory)}\``,
    },
  );
