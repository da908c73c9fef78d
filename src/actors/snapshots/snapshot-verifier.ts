/**
 * Finds damage in this node's snapshot files before anyone relies on them. It checks:
 *
 * - each chunk that is read for a peer (`readChunk`), and
 * - the whole newest file, before it is reported to an operator as current (`verify`).
 *
 * The snapshot store remembers which files have failed a check. The state in memory is still
 * intact, so `Snapshotter` repairs the damage by taking a new snapshot.
 */
import type { SnapshotInfo } from "../../model/types";
import { SnapshotDamagedError } from "../../store/ports";
import type { SnapshotStore } from "../../store/snapshots/snapshot-store";
import type { Clock } from "../runtime/clock";
import type { Logger } from "../runtime/logger";

export interface SnapshotVerifierOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly snapshots: Pick<SnapshotStore, "isDamaged" | "published" | "readVerified" | "verify">;
}

interface Verification {
  readonly info: SnapshotInfo;
  /** Each step checks one slice of the file. */
  readonly slices: Generator<void, void>;
  readonly done: () => void;
}

export class SnapshotVerifier {
  #current: Verification | null = null;

  constructor(private readonly options: SnapshotVerifierOptions) {}

  get isVerifying(): boolean {
    return this.#current !== null;
  }

  get isNewestDamaged(): boolean {
    const { snapshots } = this.options;
    const [newest] = snapshots.published;
    return newest !== undefined && snapshots.isDamaged(newest);
  }

  /** Returns null if the chunk is damaged. */
  readChunk(info: SnapshotInfo, offset: number, byteLength: number): Uint8Array | null {
    try {
      return this.options.snapshots.readVerified(info, offset, byteLength);
    } catch (error) {
      if (!(error instanceof SnapshotDamagedError)) throw error;
      this.#logDamage(info, error);
      return null;
    }
  }

  /**
   * Checks the newest snapshot, one slice per turn of the event loop. When `done` is called,
   * `isNewestDamaged` has the result. The check finishes early if a newer snapshot appears.
   */
  verify(newest: SnapshotInfo, done: () => void): void {
    this.#current = { info: newest, slices: this.options.snapshots.verify(newest), done };
    this.#verifySlice(this.#current);
  }

  /** Stops the check in progress without calling its `done`. */
  cancel(): void {
    this.#current = null;
  }

  #verifySlice(verification: Verification): void {
    if (verification !== this.#current) return;
    const { clock, snapshots } = this.options;
    const { done, info, slices } = verification;
    const isStillNewest = snapshots.published[0] === info;
    try {
      if (isStillNewest && !slices.next().done) {
        clock.defer(() => this.#verifySlice(verification));
        return;
      }
    } catch (error) {
      if (!(error instanceof SnapshotDamagedError)) throw error;
      this.#logDamage(info, error);
    }
    this.#current = null;
    done();
  }

  #logDamage({ lastIndex }: SnapshotInfo, { message }: SnapshotDamagedError): void {
    const { logger } = this.options;
    const facts = { index: lastIndex, why: message };
    logger("warn", "a snapshot is damaged and will be replaced; check the disk", facts);
  }
}
