/** Histories in which a recovery loses the release of a lock, whose holder keeps renewing. */
import type { Command, CommandResult } from "../../src/model/command";
import type { RequestError } from "../../src/model/errors";
import { textToKey } from "../../src/model/key";
import { ALWAYS, setTxn } from "../../src/model/single-key";
import { type LeaseId, leaseId } from "../../src/model/types";
import { PendingRequest, trusted } from "../../src/simulation/cluster/pending-request";
import type { Simulation } from "../../src/simulation/cluster/simulation";
import type { SimulatedNode } from "../../src/simulation/node/node";
import { LEASES, LOCKS } from "./check-names";
import { Fork, recoverNode } from "./recovery";

const TTL_MS = 20_000;
const [HOLDER, SERVICE] = [leaseId(10), leaseId(11)];
const ENTRY = `lock/${HOLDER.toString(16)}`;

type Parts = NonNullable<SimulatedNode["running"]>["actor"]["parts"];

function request<Result>(
  { cluster }: Simulation,
  node: SimulatedNode,
  send: (parts: Parts, done: (result: Result | RequestError) => void) => void,
): Result {
  return new PendingRequest<Result>(cluster, (settle) =>
    cluster.act(() =>
      node.ask<Result | RequestError>(
        (end) => settle(typeof end === "string" ? new Error(end) : end),
        ({ parts }, done) => send(parts, done),
      ),
    ),
  ).wait();
}

function setWithLease(sim: Simulation, key: string, lease: LeaseId): void {
  const txn = setTxn(textToKey(key), { kind: "text", text: "held" }, ALWAYS);
  const success = txn.success.map((put) => ({ ...put, lease }));
  const commands: readonly Command[] = [
    { op: "grant", idempotencyKey: null, lease, ttlMs: TTL_MS },
    { op: "txn", idempotencyKey: null, ...txn, success },
  ];
  for (const command of commands) {
    request<CommandResult>(sim, sim.leader(), ({ proposals }, done) =>
      proposals.propose(command, trusted(2000), done),
    );
  }
}

/** The lock must stay for one TTL and then end. A lease without a lock must remain renewable. */
export function playLostRelease(seed: string): void {
  const fork = new Fork(seed, false);
  const { recovered: side, sim } = fork;
  const { cluster } = sim;
  const random = cluster.random.fork("lost release");
  const [survivor = sim.node(1)] = side;
  setWithLease(sim, ENTRY, HOLDER);
  setWithLease(sim, "service", SERVICE);
  sim.run(random.between(0.2, 0.4) * TTL_MS);
  fork.write(sim.nodes, "shared again");
  sim.kill(survivor);
  sim.delete(ENTRY, { on: fork.leaderOf(fork.old) }).wait();
  for (const node of fork.old) sim.kill(node);
  recoverNode(sim, survivor);
  const startMs = cluster.clock.nowMs;
  sim.boot(survivor);
  fork.grow(side);

  const elapsedMs = () => cluster.clock.nowMs - startMs;
  while (elapsedMs() < 2 * TTL_MS) {
    if (random.chance(0.1)) {
      const node = random.pick(side);
      sim.losePower(node);
      sim.boot(node);
      sim.run(2000);
      fork.write(side, `restarted ${elapsedMs()}`);
    }
    const on = random.pick(side);
    const [ofHolder, ofService] = request<readonly number[]>(sim, on, ({ renewals }, done) =>
      renewals.renew([HOLDER, SERVICE], { timeoutMs: 2000 }, done),
    );
    if (ofHolder !== 0) cluster.violate(LOCKS, "the lease of a released lock was renewed");
    if (ofService !== TTL_MS) cluster.violate(LEASES, "a lease without a lock has ended");
    if (elapsedMs() < TTL_MS && sim.textAt(on, ENTRY) === null) {
      cluster.violate(LOCKS, "the lock is free while its holder may still rely on it");
    }
    sim.run(random.between(500, 2000));
  }
  fork.write(side, "last");
  if (side.some((node) => sim.textAt(node, ENTRY) !== null)) {
    cluster.violate(LOCKS, "the released lock is still held");
  }
}
