/**
 * Returns the jobs of a dead worker to the queue. Its peers take turns, so the number of requests
 * does not grow with the number of workers.
 *
 * 1. The worker's lease expires, and all peers see that its key is deleted.
 * 2. Each peer derives a delay from the worker's ID: one gets 0 ms, one 500 ms, two 1 s, and so on.
 * 3. The first peer ends each of the claims as a failed attempt.
 * 4. It announces that in a key that all peers watch, and they cancel their turns.
 *
 * Only the announcement cancels a turn. So if a peer is frozen, closing, read-only or of an earlier
 * release, the next one takes over. An announcement stays true, as a dead worker makes no claims.
 */

import type { CallOptions } from "../http/call";
import type { ClientRuntime } from "../http/runtime";
import { onAbort } from "../http/signals";
import type { Claim } from "./claims";
import type { JobRunner } from "./job-runner";
import type { WorkerSession } from "./worker-session";

/** Enough for a read and a few writes between distant sites. */
const TURN_MS = 500;

/** Hashes an ID, so that workers that die together are recovered by different peers. */
const taskOf = (worker: string): number =>
  [...worker].reduce((hash, char) => Math.imul(hash ^ char.charCodeAt(0), 0x9e3779b1), 0) >>> 12;

/** The part that one session takes in the recovery. */
export class Recovery {
  private readonly runtime: ClientRuntime;
  /** The dead workers that may still have claims, each with the function that cancels its turn. */
  private readonly pending = new Map<string, () => void>();
  /** Those for which this worker's turn has come. Null stands for a search for unknown ones. */
  private readonly due = new Set<string | null>();
  private isRunning = false;

  constructor(
    private readonly session: WorkerSession,
    private readonly runner: JobRunner,
  ) {
    this.runtime = session.store.client.calls.runtime;
    onAbort(this.runtime, session.signal, () => {
      for (const cancelTurn of this.pending.values()) cancelTurn();
    });
  }

  /** Looks for workers that died while this one was not watching. */
  search(): void {
    this.enqueue(null);
  }

  onDied(worker: string): void {
    const { pending, runtime, session } = this;
    if (pending.has(worker) || session.signal.aborted) return;
    const turn = session.turnOf(taskOf(worker));
    const cancelTurn = runtime.after(turn * TURN_MS, () => this.enqueue(worker));
    pending.set(worker, cancelTurn);
  }

  onRecovered(worker: string): void {
    this.pending.get(worker)?.();
    this.pending.delete(worker);
    this.due.delete(worker);
  }

  private enqueue(worker: string | null): void {
    this.due.add(worker);
    // It throws only when the session is lost, which the dispatcher learns from the signal.
    if (!this.isRunning) this.run().catch(() => {});
  }

  private async run(): Promise<void> {
    const { due, session } = this;
    this.isRunning = true;
    for (const worker of due) {
      due.delete(worker);
      const claims = await session.retry((bounds) => session.store.readOrphans(worker, bounds));
      if (worker !== null) await this.recover(worker, claims);
      else for (const claim of claims) this.onDied(claim.worker);
    }
    this.isRunning = false;
  }

  private async recover(worker: string, claims: readonly Claim[]): Promise<void> {
    const { pending, runner, session } = this;
    const recoverOne = async (claim: Claim): Promise<void> => {
      const outcome = runner.afterDeath(claim);
      const end = async (bounds: CallOptions) =>
        pending.has(worker) && session.store.recover(claim, outcome.disposition, bounds);
      if (await session.retry(end)) runner.reportEnd(claim, outcome);
    };
    // One after another, the claims would outlast the turns, and every peer would join in.
    await Promise.all(claims.map(recoverOne));
    // If the announcement fails, the peer with the next turn makes it.
    if (pending.has(worker) && session.hasPeers) session.announceRecovery(worker).catch(() => {});
    this.onRecovered(worker);
  }
}
