/** The transactions of workers, which claim jobs and end the claims. `store.ts` has the keys. */

import type { CallOptions } from "../http/call";
import type { Condition, Operation } from "../keys/txn";
import { isClientError } from "../model/errors";
import type { ListedKey } from "../model/responses";
import { type Entry, isUnchanged, POSITION, QueueStore, TIME_DIGITS } from "./store";

/** A job that is ready or delayed. */
export interface WaitingEntry extends Entry {
  /** Sorts by the time at which the job was added or is due. */
  readonly position: string;
  /** The wall time from which the job may run. It is 0 for a job without a delay. */
  readonly dueAtMs: number;
}

/** A claimed job. */
export interface Claim extends Entry {
  readonly worker: string;
}

/** What becomes of a job when its claim ends. */
export type Disposition =
  | { readonly type: "completed" }
  | { readonly type: "failed"; readonly delayMs: number; readonly isSuspect: boolean }
  | { readonly type: "dead"; readonly error: string };

const ERROR_LENGTH_MAX = 1_000;

export class ClaimStore extends QueueStore {
  /** Returns the first `limit` ready jobs and the first `limit` delayed ones, by position. */
  async readHead(limit: number, options: CallOptions) {
    const folders = ["ready", "delayed"] as const;
    const then = folders.map((folder) => ({ list: this.key(folder), limit }));
    const { results, revision } = await this.client.txn({ then }, options);
    const entries = folders.flatMap((folder, index) =>
      (results?.[index]?.items ?? []).flatMap((item): WaitingEntry[] => {
        const [position, entry] = this.parse(folder, item);
        if (entry === null || !POSITION.test(position)) return [];
        const dueAtMs = folder === "ready" ? 0 : Number(position.slice(0, TIME_DIGITS));
        return [{ ...entry, position, dueAtMs }];
      }),
    );
    entries.sort((left, right) => (left.position < right.position ? -1 : 1));
    return { entries, revision };
  }

  /** Adds a worker, whose claims are valid until `lease` ends. */
  async join(worker: string, lease: string, options: CallOptions): Promise<void> {
    const then = [{ set: this.key("workers", worker), value: null, lease }];
    await this.client.txn({ then }, options);
  }

  /**
   * Claims the jobs that no other worker has taken. Returns null if the worker's key is gone. A
   * repeated call also returns the claims that an earlier call made.
   */
  async claim(worker: string, entries: readonly Entry[], options: CallOptions) {
    const then = entries.flatMap((entry): Operation[] => {
      const key = this.key("active", `${worker}/${entry.id}`);
      const move = [{ delete: entry.key }, { set: key, value: { attempts: entry.attempts + 1 } }];
      return [{ if: [isUnchanged(entry)], then: move }, { get: key }];
    });
    for (;;) {
      const txn = { if: [this.isAlive(worker)], then };
      const { results, succeeded } = await this.client.txn(txn, options);
      if (!succeeded) return null;
      // The response to a retry has no results if its revision was compacted.
      if (results !== null) return results.flatMap(({ item }) => (item ? this.claimOf(item) : []));
    }
  }

  /** Returns the conditions that hold as long as a claim is valid. */
  conditionsOf(claim: Claim): readonly Condition[] {
    return [isUnchanged(claim), this.isAlive(claim.worker)];
  }

  /** Ends a claim. Returns false if the worker has lost it. */
  async finish(claim: Claim, disposition: Disposition, options: CallOptions): Promise<boolean> {
    const then = this.dispose(claim, disposition);
    const txn = { if: this.conditionsOf(claim), then };
    try {
      if ((await this.client.txn(txn, options)).succeeded) return true;
    } catch (error) {
      const canShorten = disposition.type === "dead" && disposition.error !== "";
      if (!canShorten || !isClientError(error, "too_large")) throw error;
      // A low `--max-request-bytes` must not leave the job active forever.
      const length = Math.min(disposition.error.length, ERROR_LENGTH_MAX) >> 1;
      return this.finish(
        claim,
        { ...disposition, error: disposition.error.slice(0, length) },
        options,
      );
    }
    // While a worker's key exists, only that worker ends its claims. An earlier call has done so.
    return (await this.client.txn({ if: [this.isAlive(claim.worker)] }, options)).succeeded;
  }

  /** Returns the claims of dead workers: of `worker`, or of all if it is null. */
  async readOrphans(worker: string | null, options: CallOptions): Promise<readonly Claim[]> {
    const prefix = this.key("active", worker === null ? "" : `${worker}/`);
    const claims: Claim[] = [];
    for await (const item of this.list({ ...options, prefix })) claims.push(...this.claimOf(item));
    if (worker !== null || claims.length === 0) return claims;
    // The workers are read last, so that one that has just joined does not appear dead.
    const alive = new Set<string>();
    for await (const { key } of this.list({ ...options, prefix: this.key("workers") })) {
      alive.add(key);
    }
    return claims.filter((claim) => !alive.has(this.key("workers", claim.worker)));
  }

  /** Ends the claim of a dead worker. Returns false if another worker has done so. */
  async recover(claim: Claim, disposition: Disposition, options: CallOptions): Promise<boolean> {
    const isDead = { key: this.key("workers", claim.worker), exists: false };
    const txn = { if: [isUnchanged(claim), isDead], then: this.dispose(claim, disposition) };
    return (await this.client.txn(txn, options)).succeeded;
  }

  private isAlive(worker: string): Condition {
    return { key: this.key("workers", worker), exists: true };
  }

  private dispose(claim: Claim, disposition: Disposition): readonly Operation[] {
    const { id, attempts } = claim;
    const release = { delete: claim.key };
    if (disposition.type === "completed") return [release, { delete: this.key("jobs", id) }];
    if (disposition.type === "failed") {
      const state = { attempts, ...(disposition.isSuspect && { suspect: true }) };
      return [release, this.enqueue(id, disposition.delayMs, state)];
    }
    const error = disposition.error.slice(0, ERROR_LENGTH_MAX).toWellFormed();
    const failedAtMs = Math.floor(this.client.calls.runtime.wallMs());
    return [release, { set: this.key("dead", id), value: { attempts, error, failedAtMs } }];
  }

  private claimOf(item: ListedKey): Claim[] {
    const [worker, entry] = this.parse("active", item);
    return entry === null ? [] : [{ ...entry, worker }];
  }
}
