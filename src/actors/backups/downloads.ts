/**
 * Counts the backups and etcd snapshots that clients download against the node's memory.
 *
 * A download shows the state at its start, so values that are overwritten meanwhile stay in memory.
 * Their size is estimated by the growth of the log, up to the size of that state. For example, a
 * backup counts 2 MiB for its buffers at first, and up to 12 MiB after 10 MiB of writes. If the
 * downloads other than the largest outgrow the budget, stalled ones are aborted.
 */
import { RequestError } from "../../model/errors";
import { ETCD_SNAPSHOTS_MAX } from "../../model/limits";
import type { Backup, Done, RequestContext, RequestOf } from "../../model/request";
import {
  type Abort,
  type BudgetUsage,
  type Release,
  THIS_NODE,
  withCleanup,
} from "../../model/shares";
import type { PinnedImage } from "../../model/store-image";
import type { KvReader } from "../../store/kv/kv-reader";
import { Budget, type Hold } from "../admission/budget";
import { every, type Interval, type Module } from "../raft/module";
import type { Clock } from "../runtime/clock";
import type { BackupSource } from "./backup-source";

export const defaultDownloadLimits = {
  /** The buffers of all downloads, and the overwritten values that they keep. */
  downloadBytesMax: 256 * 1024 * 1024,
};

/** The encoder of a download, and the chunks on their way to its socket. */
const BUFFER_BYTES = 2 * 1024 * 1024;
/** An etcd snapshot also indexes every key. */
const INDEX_BYTES_PER_KEY = 64;
const MEASURE_MS = 250;

/** A download's part of the budget, the size of the state and the log's total when it began. */
interface Start {
  readonly amount: number;
  readonly stateBytes: number;
  readonly logBytes: number;
}

export interface DownloadsOptions {
  readonly clock: Clock;
  readonly limits: Readonly<typeof defaultDownloadLimits>;
  readonly log: { readonly bytesWritten: number };
  readonly projection: Pick<KvReader, "byteLength" | "historyBytes" | "size">;
  readonly source: Pick<BackupSource, "open" | "openImage">;
}

export class Downloads implements Module {
  readonly #options: DownloadsOptions;
  readonly #memory: Budget;
  readonly #images: Budget;
  readonly #open = new Map<Hold, Start>();
  readonly #interval: Interval;

  constructor(options: DownloadsOptions) {
    const { clock, limits } = options;
    this.#options = options;
    this.#memory = new Budget("downloads", limits.downloadBytesMax, clock);
    this.#images = new Budget("etcd_snapshots", ETCD_SNAPSHOTS_MAX, clock);
    this.#interval = every(clock, MEASURE_MS, () => this.#measure());
  }

  stop(): void {
    this.#interval.stop();
  }

  usage(): readonly BudgetUsage[] {
    return [this.#memory.usage(), this.#images.usage()];
  }

  /** See `BackupSource.open`. It can also fail with `overloaded`. */
  openBackup(request: RequestOf<"backup">, context: RequestContext, done: Done<Backup>): void {
    const { consistency, revision = null } = request;
    const release = this.#reserve(context, [[this.#memory, BUFFER_BYTES]]);
    if (release instanceof RequestError) done(release);
    else
      this.#options.source.open(
        revision,
        context.timeoutMs,
        withRelease(release, done),
        consistency,
      );
  }

  openImage(context: RequestContext, done: Done<PinnedImage>): void {
    const release = this.#reserve(context, [
      [this.#images, 1],
      [this.#memory, BUFFER_BYTES + INDEX_BYTES_PER_KEY * this.#options.projection.size],
    ]);
    if (release instanceof RequestError) done(release);
    else this.#options.source.openImage(context.timeoutMs, withRelease(release, done));
  }

  #reserve(
    { requester: { holder } = THIS_NODE }: RequestContext,
    amounts: readonly (readonly [Budget, number])[],
  ): Release | RequestError {
    for (const [budget] of amounts) if (!budget.makeSpaceFor(holder)) return budget.refuse();
    const parts = amounts.map(([budget, amount]) => {
      const hold = budget.take(holder, amount);
      if (budget === this.#memory) this.#track(hold);
      return budget.toRelease(hold);
    });
    const release = () => {
      for (const part of parts) part();
    };
    release.awaitClient = (abort: Abort | null) => {
      for (const part of parts) part.awaitClient?.(abort);
    };
    return release;
  }

  #track(hold: Hold): void {
    const { log, projection } = this.#options;
    const stateBytes = projection.byteLength + projection.historyBytes;
    this.#interval.start();
    this.#open.set(hold, { amount: hold.amount, stateBytes, logBytes: log.bytesWritten });
  }

  #measure(): void {
    const { bytesWritten } = this.#options.log;
    for (const [hold, { amount, logBytes, stateBytes }] of this.#open) {
      if (hold.isReleased) this.#open.delete(hold);
      else this.#memory.resize(hold, amount + Math.min(stateBytes, bytesWritten - logBytes));
    }
    // The node's memory allows for one copy of the data, so a single slow download can finish.
    const largest = Math.max(0, ...Array.from(this.#open.keys(), ({ amount }) => amount));
    this.#memory.abortStalled(this.#memory.capacity + largest);
    if (this.#open.size === 0) this.#interval.stop();
  }
}

/** Adds `release` to that of the download, or calls it if the download fails to start. */
function withRelease<Download extends { readonly release: Release }>(
  release: Release,
  done: Done<Download>,
): Done<Download> {
  return (result) => {
    if (result instanceof RequestError) {
      release();
      done(result);
    } else done({ ...result, release: withCleanup(release, result.release) });
  };
}
