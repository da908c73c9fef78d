/** One run of the backup schedule: its calls to the target, each with a timeout, and the upload. */
import type { Backup } from "../../model/request";
import type { Clock } from "../runtime/clock";
import type { Logger } from "../runtime/logger";
import type { BackupTarget } from "./backup-target";

const PROGRESS_INTERVAL_MS = 10_000;

export interface BackupRunOptions {
  readonly clock: Clock;
  readonly logger: Logger;
  readonly target: BackupTarget;
  /** The run fails if the target makes no progress for this long. */
  readonly stallMs: number;
}

export class BackupRun {
  readonly #options: BackupRunOptions;
  /** Resolves with the reason when the run is aborted. */
  readonly #aborted = Promise.withResolvers<Error>();
  #abortReason: Error | null = null;
  #progressAtMs: number;

  constructor(options: BackupRunOptions) {
    this.#options = options;
    this.#progressAtMs = options.clock.nowMs();
  }

  /** Fails the pending call and all later ones. An upload that still needs chunks is discarded. */
  abort(reason: string): void {
    this.#abortReason ??= new Error(reason);
    this.#aborted.resolve(this.#abortReason);
  }

  get isAborted(): boolean {
    return this.#abortReason !== null;
  }

  abortIfStalled(): void {
    const { clock, stallMs } = this.#options;
    if (clock.nowMs() - this.#progressAtMs < stallMs) return;
    this.abort(`the target has not responded for ${stallMs / 1000} s`);
  }

  list(prefix: string): Promise<readonly string[]> {
    return this.#call((target) => target.list(prefix));
  }

  remove(name: string): Promise<void> {
    return this.#call((target) => target.remove(name));
  }

  /** Returns the size of the file. The caller releases the backup. */
  async upload(name: string, backup: Backup): Promise<number> {
    const sent = { bytes: 0 };
    await this.#call((target) => target.upload(name, this.#readChunks(name, backup, sent)));
    return sent.bytes;
  }

  /** Encodes one chunk per turn of the event loop, so that the node keeps serving. */
  async *#readChunks(name: string, { chunks }: Backup, sent: { bytes: number }) {
    const { clock, logger } = this.#options;
    let loggedAtMs = clock.nowMs();
    for (;;) {
      await new Promise<void>((resolve) => clock.defer(resolve));
      this.#recordProgress();
      const next = chunks.next();
      if (next.done) return;
      yield next.value;
      sent.bytes += next.value.length;
      if (clock.nowMs() - loggedAtMs < PROGRESS_INTERVAL_MS) continue;
      loggedAtMs = clock.nowMs();
      logger("info", "a backup is being uploaded", { file: name, bytes: sent.bytes });
    }
  }

  async #call<Result>(start: (target: BackupTarget) => Promise<Result>): Promise<Result> {
    this.#recordProgress();
    const aborted = this.#aborted.promise.then((reason) => Promise.reject(reason));
    return Promise.race([start(this.#options.target), aborted]);
  }

  /** Throws if the run was aborted. */
  #recordProgress(): void {
    if (this.#abortReason !== null) throw this.#abortReason;
    this.#progressAtMs = this.#options.clock.nowMs();
  }
}
