/** Watches and leases of a node in a map. Its time stands still unless a test lets it pass. */

import { defaultLimits } from "../../src/actors/limits";
import type { ReadOptions } from "../../src/actors/node-handle";
import { Watches } from "../../src/actors/watches/watches";
import type { Command, CommandResult, GrantCommand, RevokeCommand } from "../../src/model/command";
import { compacted, RequestError } from "../../src/model/errors";
import type { LeaseDetail, LeaseRange, LeaseStatus } from "../../src/model/lease";
import { type AccountId, type LeaseId, revision } from "../../src/model/types";
import type { Watch, WatchRequest, WatchSink } from "../../src/model/watch";
import { bunClock } from "../../src/platform/clock";
import { MapState } from "./map-state";

export class MapCoordination extends MapState {
  /** Thrown by the next and every later request to the node, while set. */
  fault: RequestError | Error | null = null;
  isCaughtUp = true;
  readonly watches = new Watches({
    clock: bunClock,
    limits: defaultLimits,
    projection: this.projection,
    isLed: () => true,
    isLagging: () => !this.isCaughtUp,
  });

  async watch(request: WatchRequest, _timeoutMs: number, sink: WatchSink): Promise<Watch> {
    if (this.fault !== null) throw this.fault;
    const { changes, revision: current } = this.projection;
    const from = request.from ?? revision(current + 1);
    if (from < changes.oldestRevision) throw compacted("it is compacted", changes.oldestRevision);
    const watch = this.watches.add(request, from, sink);
    if (watch instanceof RequestError) throw watch;
    return watch;
  }

  async changeLease(
    command: GrantCommand | RevokeCommand,
    _timeoutMs: number,
    account?: AccountId,
  ): Promise<CommandResult> {
    if (this.fault !== null) throw this.fault;
    return this.apply(command, account);
  }

  async renewLeases(leases: readonly LeaseId[]): Promise<readonly number[]> {
    if (this.fault !== null) throw this.fault;
    const result = this.apply({ op: "renew", idempotencyKey: null, leases });
    return result.kind === "renewed" ? result.ttlsMs : [];
  }

  async lease(id: LeaseId, { keysMax }: ReadOptions & LeaseDetail) {
    if (this.fault !== null) throw this.fault;
    return {
      revision: this.projection.revision,
      stalenessMs: null,
      lease: this.statusOf(id, keysMax),
    };
  }

  async leases(range: LeaseRange, _options: ReadOptions) {
    const { ids, more } = this.projection.leases.list(range);
    const leases = ids.flatMap((id) => this.statusOf(id) ?? []);
    return { revision: this.projection.revision, stalenessMs: null, leases, more };
  }

  protected override apply(command: Command, account?: AccountId): CommandResult {
    const result = super.apply(command, account);
    if (this.watches.count > 0) this.watches.onApplied();
    return result;
  }

  private statusOf(id: LeaseId, keysMax = 100): LeaseStatus | null {
    const lease = this.projection.leases.get(id);
    if (lease === undefined) return null;
    return {
      id,
      ttlMs: lease.ttlMs,
      expiresInMs: lease.deadlineMs - this.timeMs,
      keyCount: this.projection.leases.keysOf(id).size,
      keys: this.projection.keysOfLease(id, keysMax),
    };
  }
}
