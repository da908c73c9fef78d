/** Opens backups of this node's state, for downloads and for the schedule. */
import { configurationAt } from "../../machines/raft/context";
import type { Backup, Done } from "../../model/request";
import type { PinnedImage } from "../../model/store-image";
import type { Revision } from "../../model/types";
import type { KvReader } from "../../store/kv/kv-reader";
import type { Identity } from "../../store/ports";
import {
  encodePastSnapshot,
  encodeSnapshot,
  type SnapshotOrigin,
} from "../../store/snapshots/snapshot-format";
import type { ClusterTime } from "../raft/cluster-time";
import type { RaftHost } from "../raft/raft-host";
import type { Clock } from "../runtime/clock";
import { runInSlices } from "../runtime/slices";
import type { StateReader } from "../state/state-reader";

export interface BackupSourceOptions {
  readonly clock: Clock;
  readonly host: Pick<RaftHost, "context">;
  readonly identity: Pick<Identity, "clusterId">;
  readonly limits: { readonly applySliceUnits: number };
  readonly projection: KvReader;
  readonly reader: Pick<StateReader, "betweenEntries" | "catchUp" | "checkRevision">;
  readonly time: Pick<ClusterTime, "timeMs">;
}

export class BackupSource {
  readonly #options: BackupSourceOptions;

  constructor(options: BackupSourceOptions) {
    this.#options = options;
  }

  /**
   * Opens a backup of the keys at a retained revision. With null, it has every write that was
   * acknowledged before the call. Fails with the errors of a read.
   */
  open(at: Revision | null, timeoutMs: number, done: Done<Backup>): void {
    const { projection, reader } = this.#options;
    this.#whenCurrent(timeoutMs, (readError) => {
      const error = readError ?? reader.checkRevision(at);
      if (error !== null) done(error);
      else if (at === null || at === projection.revision) done(this.#openCurrent());
      else this.#openPast(at, done);
    });
  }

  /** Like `open` at the current revision, but leaves the encoding to the caller. */
  openImage(timeoutMs: number, done: Done<PinnedImage>): void {
    const { clock, limits, projection, time } = this.#options;
    this.#whenCurrent(timeoutMs, (error) => {
      if (error !== null) done(error);
      else runInSlices(clock, limits.applySliceUnits, projection.openImage(time.timeMs), done);
    });
  }

  #whenCurrent(timeoutMs: number, done: Done<null>): void {
    const { clock, reader } = this.#options;
    const dueMs = clock.nowMs() + timeoutMs;
    reader.catchUp(timeoutMs, (error) =>
      error === null ? reader.betweenEntries(dueMs, done) : done(error),
    );
  }

  #openCurrent(): Backup {
    const view = this.#options.projection.openView();
    const { lastIndex, revision } = view.head;
    const chunks = encodeSnapshot(view, this.#origin());
    return { revision, lastIndex, chunks, release: () => view.release() };
  }

  #openPast(revision: Revision, done: Done<Backup>): void {
    const { clock, limits, projection } = this.#options;
    const view = projection.openPastView(revision);
    const origin = this.#origin();
    runInSlices(clock, limits.applySliceUnits, view.computeHead(), (head) => {
      const chunks = encodePastSnapshot(view, head, origin);
      done({ revision, lastIndex: head.lastIndex, chunks, release: () => view.release() });
    });
  }

  #origin(): SnapshotOrigin {
    const { host, identity, projection } = this.#options;
    const configuration = configurationAt(host.context, projection.appliedIndex);
    return { clusterId: identity.clusterId, configuration };
  }
}
