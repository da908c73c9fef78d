/**
 * A marker is a file whose presence changes the next start. A running node writes one just before
 * it stops, so that a restart does not serve wrong data:
 *
 *     method         the node has found that                   the next start
 *     markCorrupt    its state differs from the majority's     discards the state and the log
 *     markForked     it has writes that the cluster lacks      fails until an operator decides
 */
import type { FatalError } from "../../model/errors";
import { type FileSystem, NoSpaceError } from "../ports";
import {
  CORRUPTION_MARKER_FILE,
  type CorruptionMarker,
  createEmptyCorruptionMarker,
  writeCorruptionMarker,
} from "./corruption-marker";
import { writeFailed } from "./data-files";
import { createForkMarker, FORK_FILE } from "./fork-marker";
import { withReserve } from "./reserve";

export class Markers {
  constructor(
    private readonly files: FileSystem,
    private readonly onFatal: (error: FatalError) => void,
    /** Frees the disk reserve. Returns false if there is none. */
    private readonly releaseReserve: () => boolean,
  ) {}

  /** Marks the state as corrupt, so that the next start discards it. Throws `FatalError`. */
  markCorrupt(marker: CorruptionMarker): void {
    try {
      withReserve(this.releaseReserve, () => writeCorruptionMarker(this.files, marker));
    } catch (error) {
      if (error instanceof NoSpaceError) this.markCorruptOnFullDisk();
      else this.#fail(CORRUPTION_MARKER_FILE, error);
    }
  }

  /** Marks the history as forked, so that the node does not start again. Throws `FatalError`. */
  markForked(): void {
    try {
      withReserve(this.releaseReserve, () => createForkMarker(this.files));
    } catch (error) {
      this.#fail(FORK_FILE, error);
    }
  }

  private markCorruptOnFullDisk(): void {
    try {
      createEmptyCorruptionMarker(this.files);
    } catch (error) {
      this.#fail(CORRUPTION_MARKER_FILE, error);
    }
  }

  #fail(name: string, cause: unknown): never {
    const fatal = writeFailed(this.files.describe(name), cause, REPLACE_INSTEAD);
    this.onFatal(fatal);
    throw fatal;
  }
}

const REPLACE_INSTEAD =
  "move this data directory away and replace the node: its data differs from the cluster's, and " +
  "without this file a restart would serve it";
