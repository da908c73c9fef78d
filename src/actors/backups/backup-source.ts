/** Opens backups of this node's state, for downloads and for the schedule. */
import { configurationAt } from "../../machines/raft/context";
import { isCutOff, timedOut } from "../../model/errors";
import type { Backup, Consistency, Done } from "../../model/request";
import type { PinnedImage } from "../../model/store-image";
import type { Revision } from "../../model/types";
import type { KvReader } from "../../store/kv/kv-reader";
import type { Identity } from "../../store/ports";
import { encodeBackup, type SnapshotOrigin } from "../../store/snapshots/snapshot-format";
import type { ClusterTime } from "../raft/cluster-time";
import type { RaftActor } from "../raft/raft.actor";
import type { Clock } from "../runtime/clock";
import { runInSlices } from "../runtime/slices";
import type { StateReader } from "../state/state-reader";

export interface BackupSourceOptions {
  readonly clock: Clock;
  readonly raft: Pick<RaftActor, "context">;
  readonly identity: Pick<Identity, "clusterId">;
  readonly limits: { readonly applySliceUnits: number };
  readonly projection: KvReader;
  readonly reader: Pick<
    StateReader,
    "betweenEntries" | "catchUp" | "checkRevision" | "stalenessMs"
  >;
  readonly time: Pick<ClusterTime, "timeMs">;
}

type Contents = Omit<Backup, "stalenessMs">;

const STALE_NOTE = "the file was saved without a quorum, so it may lack acknowledged writes";

export class BackupSource {
  readonly #options: BackupSourceOptions;

  constructor(options: BackupSourceOptions) {
    this.#options = options;
  }

  /**
   * Opens a backup of the keys at a retained revision. With null, it has every write that was
   * acknowledged before the call, unless it is stale. Fails with the errors of a read.
   */
  open(
    at: Revision | null,
    timeoutMs: number,
    done: Done<Backup>,
    consistency: Consistency = "linearizable",
  ): void {
    const { clock, projection, reader } = this.#options;
    const dueMs = clock.nowMs() + timeoutMs;
    const start: Done<null> = (readError) => {
      const error = readError ?? reader.checkRevision(at);
      const stalenessMs = consistency === "stale" ? reader.stalenessMs() : null;
      const finish = (backup: Contents) => done({ ...backup, stalenessMs });
      if (error !== null) done(error);
      else this.#openAt(at ?? projection.revision, finish);
    };
    const onCaughtUp: Done<null> = (error) => {
      if (error !== null) done(error);
      else this.#whenUsable(dueMs, start);
    };
    if (consistency === "stale") this.#whenUsable(dueMs, start);
    else reader.catchUp(timeoutMs, onCaughtUp);
  }

  /**
   * Opens an *image*: the current state, which the caller encodes as an etcd snapshot. Operators of
   * etcd use snapshots to rescue data from a member without a quorum. So a node that cannot catch
   * up in half of the time returns its own state, with a note.
   */
  openImage(timeoutMs: number, done: Done<PinnedImage>): void {
    const { clock, limits, projection, reader, time } = this.#options;
    const dueMs = clock.nowMs() + timeoutMs;
    reader.catchUp(Math.ceil(timeoutMs / 2), (readError) => {
      if (readError !== null && !isCutOff(readError)) return done(readError);
      const finish = (image: PinnedImage) =>
        done(
          readError === null ? image : { ...image, notes: [STALE_NOTE, ...(image.notes ?? [])] },
        );
      this.#whenUsable(dueMs, (error) => {
        if (error !== null) done(error);
        else runInSlices(clock, limits.applySliceUnits, projection.openImage(time.timeMs), finish);
      });
    });
  }

  /** An empty backup from a node that has received nothing yet could replace a good one. */
  #whenUsable(dueMs: number, done: Done<null>): void {
    const { projection, reader } = this.#options;
    if (projection.appliedIndex > 0 && !projection.isRestoring) reader.betweenEntries(dueMs, done);
    else done(timedOut("this node has not received the cluster's data yet", null));
  }

  #openAt(revision: Revision, done: (backup: Contents) => void): void {
    const { clock, limits, projection } = this.#options;
    const view = projection.openBackupView(revision);
    const origin = this.#origin();
    runInSlices(clock, limits.applySliceUnits, view.computeHead(), (head) => {
      const chunks = encodeBackup(view, head, origin);
      done({ revision, lastIndex: head.lastIndex, chunks, release: () => view.release() });
    });
  }

  #origin(): SnapshotOrigin {
    const { identity, projection, raft } = this.#options;
    const configuration = configurationAt(raft.context, projection.appliedIndex);
    return { clusterId: identity.clusterId, configuration };
  }
}
