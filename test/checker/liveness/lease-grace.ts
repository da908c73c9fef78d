/**
 * All nodes restart, and two holders come back one after the other, each later than its TTL. Their
 * leases must survive. A dead holder's lock must expire on time, and its lease after the grace.
 */
import { type LeaseId, leaseId } from "../../../src/model/types";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import { LEASE_KEPT, LEASES_EXPIRE, PROGRESS } from "../check-names";
import type { Run } from "../run";
import { LATE_AFTER_GRACE_MS_MAX, LATE_MS_MAX } from "../workloads/lease-holders";
import { isReady } from "./core";
import { isQuotaFull } from "./quota-space";
import { demandService } from "./slow-hardware";

type Nodes = readonly SimulatedNode[];
type Holder = "early" | "late" | "dead" | "lock";

/** Fraction of runs with this phase, which adds about 15 s. */
export const LEASE_OUTAGE_CHANCE = 0.1;

const TTL_MS = 2000;
const STEP_MS = 250;
/** Covers the leases, their keys and their cached results. */
const STORED_BYTES_MAX = 10_000;

/** Takes the healed nodes, once no other lease exists. Slow hardware would need a longer TTL. */
export function checkLeaseGrace(run: Run, nodes: Nodes, progressMs: number): void {
  const { cluster, order, scenario } = run;
  if (scenario.setup.conditions || isQuotaFull(run, STORED_BYTES_MAX)) return;
  const { leaseGraceMs } = cluster.recipe.limits;
  const leases = grantLeases(run, nodes, progressMs);
  cluster.act(() => {
    for (const node of nodes) node.kill();
    for (const node of nodes) node.boot();
  });
  if (!cluster.runUntil(() => nodes.some(isReady), progressMs)) {
    cluster.violate(PROGRESS, "no node becomes ready after a restart");
  }

  const gapMs = 0.75 * leaseGraceMs;
  const returnsAtMs = { early: gapMs, late: 2 * gapMs, dead: Infinity, lock: Infinity };
  const dead = returnsAtMs.late + leaseGraceMs + LATE_AFTER_GRACE_MS_MAX;
  const goneAtMs = { early: Infinity, late: Infinity, dead, lock: TTL_MS + LATE_MS_MAX };
  for (let ms = 0; ms <= goneAtMs.dead; ms += STEP_MS) {
    for (const [holder, lease] of leases) {
      const exists = order.model.leases.has(lease);
      if (!exists && goneAtMs[holder] === Infinity) {
        cluster.violate(LEASE_KEPT, `the ${holder} holder lost its lease ${ms} ms after a restart`);
      }
      if (exists && ms >= goneAtMs[holder]) {
        cluster.violate(LEASES_EXPIRE, `the ${holder} lease remains ${ms} ms after a restart`);
      }
      if (ms >= returnsAtMs[holder]) renew(run, lease);
    }
    cluster.run(STEP_MS);
  }
  demandService(run, nodes, 0, progressMs);
  run.leaseHolders.checkExpired();
}

function renew({ cluster }: Run, lease: LeaseId): void {
  const options = { isUrgent: true, timeoutMs: TTL_MS };
  cluster.act(() => inspect(cluster.leader())?.renewals.renew([lease], options, () => {}));
}

function grantLeases(run: Run, nodes: Nodes, progressMs: number): ReadonlyMap<Holder, LeaseId> {
  const { cluster, leaseHolders, programs } = run;
  const holders = ["early", "late", "dead", "lock"] as const;
  const leases = new Map<Holder, LeaseId>();
  const host = leaseHolders.start("outage", async (own) => {
    const client = programs.client(own, nodes[0] ?? cluster.first);
    for (const holder of holders) {
      const { id } = await client.lease({ ttlMs: TTL_MS });
      const name = holder === "lock" ? BigInt(id).toString(16) : holder;
      await client.set(`outage/${name}`, holder, { lease: id });
      leases.set(holder, leaseId(BigInt(id)));
    }
  });
  if (!cluster.runUntil(() => leases.size === holders.length, progressMs)) {
    cluster.violate(PROGRESS, "a healthy cluster grants no leases");
  }
  host.kill();
  return leases;
}
