/**
 * Clients that hold leases. Each counts on its lease from the moment in which it sent the last
 * request that was answered, for as long as the lease lasts; then it dies, or gives the lease back.
 */

import type { RevokeCommand } from "../../src/model/command";
import { RequestError } from "../../src/model/errors";
import { keyOfText } from "../../src/model/key";
import type { Operation } from "../../src/model/txn";
import { type LeaseId, NO_LEASE } from "../../src/model/types";
import type { ClusterObserver, SimulatedNode } from "../../src/simulation/node";
import type { Seeded } from "../../src/simulation/seeded";
import { HISTORY_LEVEL } from "../../src/store/kv/kv-state";
import type { Run } from "./run";

/** What a cluster breaks that ends a lease too early, or tells its holder something else. */
export const LEASES = "I22 leases";
/** What it breaks where a lease does not end in time. */
export const NOT_ENDED = "L leases";

export interface LeaseWish {
  readonly ttlMs: number;
  readonly keys: number;
  /** How often it is renewed before its holder dies, or gives it back. */
  readonly renewals: number;
  readonly isGivenBack: boolean;
  /** Whether it stays with the node that it began with, as long as that runs. */
  readonly isLoyal: boolean;
}

/** Until a client that nobody serves yet asks again. Units: ms. */
const PAUSE_MS = 300;
/** How long a client waits for an answer. Units: ms. */
const TIMEOUT_MS = 500;
/** The log counts whole ms. */
const ROUNDING_MS = 1;
/** How much later than its time is up a lease may end, where there is a leader. Units: ms. */
const LATE_MS_MAX = 1000;

export class LeaseHolders {
  /** Set when progress is demanded: nobody renews anything from then on. */
  areDead = false;
  readonly #run: Run;
  /** Until when each lease's holder counts on it. Units: ms of virtual time. */
  readonly #promisedMs = new Map<LeaseId, number>();
  #count = 0;

  constructor(run: Run) {
    this.#run = run;
  }

  readonly observer: ClusterObserver = {
    onApplied: (_, { index }, result) => {
      if (result?.kind !== "revoked") return;
      const { cluster, order } = this.#run;
      for (const lease of order.model.expected(index)?.expired ?? []) {
        const earlyMs = (this.#promisedMs.get(lease) ?? 0) - cluster.clock.nowMs;
        if (earlyMs > ROUNDING_MS) cluster.violate(LEASES, `${lease} ends ${earlyMs} ms early`);
      }
    },
  };

  /** A client is told that a lease lasts until then, unless it is given back. */
  count(lease: LeaseId, untilMs: number): void {
    this.#promisedMs.set(lease, Math.max(this.#promisedMs.get(lease) ?? 0, untilMs));
  }

  /** A client asks for a lease. */
  add(node: SimulatedNode, wish: LeaseWish): void {
    const name = `leased-${this.#count++}`;
    new LeaseHolder(this.#run, name, wish).begin(node);
  }

  /** Leases that nobody renews are gone as soon as their time is up. */
  demandEnded(): void {
    const { cluster, order } = this.#run;
    const { leases, present } = order.model;
    const restMs = Math.max(0, leases.lastEndMs - present.timeMs) + LATE_MS_MAX;
    if (cluster.runUntil(() => leases.size === 0, restMs)) return;
    cluster.violate(NOT_ENDED, `${leases.size} are there ${restMs} ms after their last renewal`);
  }
}

class LeaseHolder {
  readonly #run: Run;
  /** Begins the names of its keys. */
  readonly #name: string;
  readonly #wish: LeaseWish;
  readonly #random: Seeded;
  /** Where its lease was granted. */
  #home: SimulatedNode | null = null;

  constructor(run: Run, name: string, wish: LeaseWish) {
    this.#run = run;
    this.#name = name;
    this.#wish = wish;
    this.#random = run.cluster.random.fork(name);
  }

  begin(node: SimulatedNode): void {
    const { renewals, ttlMs } = this.#wish;
    if ((node.running?.projection.level ?? 0) < HISTORY_LEVEL) {
      this.#later(PAUSE_MS, () => this.begin(this.#anyNode()));
      return;
    }
    const { clients, cluster, leaseHolders } = this.#run;
    const untilMs = cluster.clock.nowMs + ttlMs;
    const grant = { op: "grant", idempotencyKey: this.#name, lease: NO_LEASE, ttlMs } as const;
    clients.submit(node, grant, TIMEOUT_MS, (result) => {
      if (result.kind !== "granted") return;
      leaseHolders.count(result.lease, untilMs);
      this.#home = node;
      this.#attach(node, result.lease);
      this.#live(result.lease, renewals);
    });
  }

  #attach(node: SimulatedNode, lease: LeaseId): void {
    if (this.#wish.keys === 0) return;
    const success = Array.from({ length: this.#wish.keys }, (_, place): Operation => {
      const key = keyOfText(`${this.#name}-${place}`);
      const value = { kind: "text", text: `of lease ${lease}` } as const;
      return { op: "put", key, value, lease, wantsPrevious: false };
    });
    const idempotencyKey = `${this.#name}-keys`;
    const txn = { op: "txn", idempotencyKey, compares: [], success, failure: [] } as const;
    this.#run.clients.submit(node, txn, TIMEOUT_MS);
  }

  /** Renews it so many times more, three times in its time, each at another node. */
  #live(lease: LeaseId, renewals: number): void {
    const { isGivenBack, ttlMs } = this.#wish;
    this.#later(ttlMs / 3, () => {
      const node = this.#anyNode();
      if (renewals > 0) {
        this.#renew(node, lease);
        this.#live(lease, renewals - 1);
      } else if (isGivenBack) {
        const revoke = { op: "revoke", idempotencyKey: null, leases: [lease], isExpiry: false };
        this.#run.clients.submit(node, revoke as RevokeCommand, TIMEOUT_MS);
      }
    });
  }

  #renew(node: SimulatedNode, lease: LeaseId): void {
    const { clients, cluster, leaseHolders, order } = this.#run;
    const { ttlMs } = this.#wish;
    const untilMs = cluster.clock.nowMs + ttlMs;
    clients.renew(node, lease, TIMEOUT_MS, (end) => {
      if (typeof end === "string" || end instanceof RequestError) return;
      const isThere = order.model.leases.has(lease);
      const [renewedMs] = end;
      if (renewedMs === ttlMs) leaseHolders.count(lease, untilMs);
      else if (renewedMs !== 0 || isThere) {
        cluster.violate(LEASES, `${lease} has ${renewedMs} ms, node ${node.id} says, not ${ttlMs}`);
      }
    });
  }

  #anyNode(): SimulatedNode {
    if (this.#wish.isLoyal && this.#home?.running) return this.#home;
    return this.#random.pick(this.#run.cluster.nodes);
  }

  #later(ms: number, act: () => void): void {
    this.#run.cluster.clock.schedule(ms, () => {
      if (!this.#run.leaseHolders.areDead) act();
    });
  }
}
