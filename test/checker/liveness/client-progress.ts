/**
 * What a healthy majority owes to clients when one node or one client fails. These checks run at
 * the end of the liveness phase, because only then is the majority known to be healthy.
 */

import { majority } from "../../../src/machines/raft/context";
import { textToKey } from "../../../src/model/key";
import { type ClientHost, endpointOf } from "../../../src/simulation/clients/client-network";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";
import { LEASE_KEPT, WAITERS_LEAVE, WATCH_ADVANCES } from "../check-names";
import { WatchCheck } from "../models/watch-check";
import type { Run } from "../run";
import { LATE_MS_MAX } from "../workloads/lease-holders";
import { ADMIN_TOKEN, type Via } from "../workloads/programs";
import { keepStartingWatches } from "../workloads/shared-streams";
import { watchByRest } from "../workloads/watch-programs";
import { isQuotaFull } from "./quota-space";

/** Long enough for one renewal to time out at the failed node and succeed at the next. */
const TTL_MS = 3000;
/** The client leaves a silent stream after 15 s. */
const WATCH_MS_MAX = 20_000;
const START_MS_MAX = 10_000;
/** Covers the values, leases and cached results of either check. */
const STORED_BYTES_MAX = 10_000;
const KEY = "progress";

/** The ways in which the node that a client uses can fail. */
export const NODE_FAILURES = {
  isolated({ cluster }: Run, victim: SimulatedNode) {
    for (const { host } of cluster.nodes.filter((node) => node !== victim)) {
      cluster.network.cut(host, victim.host);
      cluster.network.cut(victim.host, host);
    }
  },
  fullDisk(_: Run, { disk }: SimulatedNode) {
    disk.capacityBytes = disk.usedBytes;
  },
  paused: (_: Run, victim: SimulatedNode) => victim.pause(),
  powerLost: (_: Run, victim: SimulatedNode) => victim.losePower(),
  killed: (_: Run, victim: SimulatedNode) => victim.kill(),
  unreachable: (_: Run, victim: SimulatedNode, host: ClientHost) => host.cut(victim),
} as const;
export type NodeFailure = keyof typeof NODE_FAILURES;

/** Each check takes seconds of virtual time, so a run gets at most one. */
export function checkClientProgress(run: Run, core: readonly SimulatedNode[]): void {
  const random = run.cluster.random.fork("client progress");
  if (!random.chance(0.4) || !core.every((node) => run.past.isKeptOn(node))) return;
  if (isQuotaFull(run, STORED_BYTES_MAX)) return;
  const failure = random.pick(Object.keys(NODE_FAILURES) as NodeFailure[]);
  if (random.chance(0.75)) checkClientFailover(run, core, failure);
  else checkDeadWaitersLeave(run, core, random.pick(["rest", "etcd"]));
}

/**
 * A client holds a lease and a watch at a follower, which then fails. Both must move on, even if
 * the client `keepsStartingWatches`, which share connections with the first.
 */
export function checkClientFailover(
  run: Run,
  core: readonly SimulatedNode[],
  failure: NodeFailure,
  keepsStartingWatches = false,
) {
  const { cluster, configuration, programs } = run;
  const voters = core.filter(({ id }) => configuration.voters.some((voter) => voter.id === id));
  const victim = voters.find((node) => node !== cluster.leader());
  if (victim === undefined || voters.length <= majority(configuration.voters.length)) return;
  const others = voters.filter((node) => node !== victim);
  const createClientFor = (host: ClientHost, nodes: readonly SimulatedNode[]) =>
    host.createClient({ endpoints: nodes.map(endpointOf), token: ADMIN_TOKEN });
  const watched = { spans: [{ key: textToKey(KEY), end: null }], from: null, wantsPrevious: false };
  const check = new WatchCheck(run, watched, "the watch of the failover check");
  let lostBecause: unknown = null;
  const host = programs.start("failover", async (host) => {
    const { signal } = await createClientFor(host, [victim, ...others]).lease({ ttlMs: TTL_MS });
    signal.addEventListener("abort", () => {
      lostBecause = signal.reason;
    });
    const client = createClientFor(host, [victim, ...others]);
    if (keepsStartingWatches) keepStartingWatches(run, host, client, () => check.next);
    await watchByRest({ ...watched, run, host, check }, client);
  });
  if (!cluster.runUntil(() => check.next !== null, START_MS_MAX)) {
    cluster.violate(WATCH_ADVANCES, "a client gets no lease or no watch in a healthy cluster");
  }
  // A disk that an earlier check filled counts as full until its node has noticed the free space.
  const hasSpace = ({ running }: SimulatedNode) =>
    running === null || inspect(running).context.fullDisks.size === 0;
  if (failure === "fullDisk") cluster.runUntil(() => voters.every(hasSpace), START_MS_MAX);
  cluster.act(() => NODE_FAILURES[failure](run, victim, host));
  const failedMs = cluster.clock.nowMs;
  let written = Number.POSITIVE_INFINITY;
  programs.start("writer", async (writer) => {
    const client = createClientFor(writer, others);
    // This exceeds the space that a node with a full disk has set aside.
    const filler = ".".repeat(Math.min(4000, run.keyClients.limits.requestBytesMax));
    for (let bytes = 0; bytes < 16_000; bytes += filler.length) {
      await client.set(`${KEY}-filler`, filler);
    }
    written = (await client.set(KEY, failure)).revision;
  });
  const isDone = () => (check.next ?? 0) > written && cluster.clock.nowMs > failedMs + TTL_MS;
  const hasAdvanced = cluster.runUntil(() => lostBecause !== null || isDone(), WATCH_MS_MAX);
  const when = `after node ${victim.id} failed (${failure})`;
  if (lostBecause !== null) cluster.violate(LEASE_KEPT, `${lostBecause} ${when}`);
  if (!hasAdvanced) cluster.violate(WATCH_ADVANCES, `revision ${written} is not seen ${when}`);
  host.kill();
}

/** The machines of waiters lose power while the lock is held. Their leases must expire. */
export function checkDeadWaitersLeave(run: Run, core: readonly SimulatedNode[], via: Via): void {
  const { cluster, lockClients } = run;
  const name = "abandoned";
  const options = { via, name, ttlMs: 2000, waitMs: 60_000, holdMs: 60_000, isGivenBack: true };
  const queued = () => lockClients.entriesOf(name).length;
  const expectQueued = (count: number, ms: number) => {
    for (const endMs = cluster.clock.nowMs + ms; queued() !== count; cluster.run(100)) {
      if (cluster.clock.nowMs <= endMs) continue;
      cluster.violate(WAITERS_LEAVE, `the queue has ${queued()} entries, not ${count}`);
    }
  };
  const [holder, ...waiters] = [0, 1, 2].map((index) => {
    const host = lockClients.add(core[index % core.length] ?? cluster.first, options);
    expectQueued(index + 1, START_MS_MAX);
    return host;
  });
  for (const waiter of waiters) waiter.losePower();
  expectQueued(1, options.ttlMs + LATE_MS_MAX);
  holder?.kill();
}
