/** Watches and leases as this node's clients use them. */
import { compacted, RequestError, shuttingDown } from "../model/errors";
import type { LeaseDetail, LeaseRange, LeaseStatus, RenewalOptions } from "../model/lease";
import { LEASE_KEYS_SHOWN } from "../model/limits";
import {
  type AccountId,
  type CommandResult,
  type GrantCommand,
  type LeaseId,
  type Revision,
  type RevokeCommand,
  revision,
} from "../model/types";
import type { Watch, WatchRequest, WatchSink } from "../model/watch";
import { HISTORY_LEVEL, LEASE_LEVEL, LONG_LEASE_LEVEL } from "../store/kv/kv-state";
import { Renewals } from "./leases/renewals";
import { LocalState } from "./local-state";
import type { NodeHandle, ReadOptions } from "./node-handle";
import { promised, type Settle } from "./requests/request-queue";

/** What commands that name these leases need. */
const levelFor = (leases: readonly LeaseId[]): number =>
  leases.some((id) => typeof id === "bigint") ? LONG_LEASE_LEVEL : LEASE_LEVEL;

export class LocalCoordination extends LocalState {
  readonly renewals = new Renewals({
    ...this.options,
    deadlines: this.parts.deadlines,
    submit: (command, timeoutMs, settle, id) => this.submit(command, timeoutMs, settle, id),
  });

  watch(request: WatchRequest, timeoutMs: number, sink: WatchSink): Promise<Watch> {
    return promised((settle) => this.beginWatch(request, { timeoutMs, sink }, settle));
  }

  /** `watch` without a promise. */
  beginWatch(
    request: WatchRequest,
    { sink, timeoutMs }: { readonly sink: WatchSink; readonly timeoutMs: number },
    settle: Settle<Watch>,
  ): void {
    const { projection } = this.options;
    const begin = (error: RequestError | null) => {
      if (error !== null) settle(error);
      else settle(this.#startWatch(request, request.from ?? nextRevision(), sink));
    };
    const nextRevision = () => revision(projection.revision + 1);
    this.whenEnabled(HISTORY_LEVEL, timeoutMs, (end) => {
      const isKnown = request.from !== null && request.from <= nextRevision();
      if (end instanceof RequestError) settle(end);
      else if (isKnown) begin(null);
      else this.whenReadable(end, begin);
    });
  }

  #startWatch(request: WatchRequest, from: Revision, sink: WatchSink): Watch | RequestError {
    const { oldestRevision } = this.options.projection.changes;
    const { watches } = this.parts;
    if (this.leaving) return shuttingDown(null);
    if (from >= oldestRevision) return watches.add(request, from, sink);
    return compacted(`changes are kept from revision ${oldestRevision} on`, oldestRevision);
  }

  async changeLease(
    command: GrantCommand | RevokeCommand,
    timeoutMs: number,
    account?: AccountId,
  ): Promise<CommandResult> {
    const level = levelFor(command.op === "grant" ? [command.lease] : command.leases);
    return this.propose(command, await this.enabled(level, timeoutMs), account);
  }

  async renewLeases(
    leases: readonly LeaseId[],
    options: RenewalOptions,
  ): Promise<readonly number[]> {
    const timeoutMs = await this.enabled(levelFor(leases), options.timeoutMs);
    return promised((settle) => this.renewals.renew(leases, { ...options, timeoutMs }, settle));
  }

  lease(
    lease: LeaseId,
    { keysMax, ...options }: ReadOptions & LeaseDetail,
  ): ReturnType<NodeHandle["lease"]> {
    return this.read(options, {
      byteLength: () => 0,
      look: () => ({ lease: this.#statusOf(lease, keysMax) }),
    });
  }

  leases(range: LeaseRange, options: ReadOptions): ReturnType<NodeHandle["leases"]> {
    const { leases } = this.options.projection;
    const look = () => {
      const { ids, more } = leases.list(range);
      return { leases: ids.flatMap((id) => this.#statusOf(id) ?? []), more };
    };
    return this.read(options, { byteLength: () => 0, look });
  }

  #statusOf(id: LeaseId, keysMax = LEASE_KEYS_SHOWN): LeaseStatus | null {
    const { projection } = this.options;
    const lease = projection.leases.get(id);
    if (lease === undefined) return null;
    return {
      id,
      ttlMs: lease.ttlMs,
      expiresInMs: Math.max(0, lease.deadlineMs - this.parts.time.timeMs),
      keyCount: projection.leases.keysOf(id).size,
      keys: projection.keysOfLease(id, keysMax),
    };
  }
}
