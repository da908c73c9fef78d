/**
 * Liveness while faults last, and after they have lasted for minutes. These phases start with all
 * intact nodes healed, and end that way. None of them requires a stable leader.
 */
import type { SimulatedNode } from "../../../src/simulation/node/node";
import type { Seeded } from "../../../src/simulation/runtime/seeded";
import { MAJORITY_SERVES, OUTAGE_ENDS, READINESS } from "../check-names";
import { exchangeMs, recoveryDelayMs, scaledMs } from "../conditions";
import type { Run } from "../run";
import type { Setup } from "../scenario";
import { isReady, quorumOf } from "./core";
import { LastingFaults, LOAD_BYTES } from "./lasting-faults";
import { catchUpMs, demandService } from "./slow-hardware";
import { returnToLimits } from "./timing-limits";
import { RETRY_MS_MAX, Traffic } from "./traffic";

type Nodes = readonly SimulatedNode[];

// The bounds repeat the documented numbers, so that a slower product fails the checks.

/** A stall or a hung disk is noticed after 6 s, by a check that runs every 500 ms. */
const stallMsMax = (run: Run): number => scaledMs(run.scenario.setup, 6000 + 2 * 500);
/** In election timeouts: the lease and a first timeout take 3, and two split votes 2 and 4. */
export const ELECTION_TIMEOUTS_MAX = 9;
/** In election timeouts: a timeout is drawn from [1, 2), and the back-off multiplies it by 8. */
const BACKED_OFF_TIMEOUTS_MAX = 16;
/** A dead link is noticed after 3 s, and dialed again within 1 s. */
export const RECONNECT_MS_MAX = 4000;

/** The time that slow hardware adds to a bound. */
export const slowMs = (run: Run): number => recoveryDelayMs(run.scenario.setup) + catchUpMs(run);

/**
 * How long a faulty minority may block a healthy majority. At worst, a faulty leader keeps contact
 * until it notices its stall, and an election follows. That takes 13 s with default flags.
 */
export function minorityOutageMsMax(run: Run): number {
  const { setup } = run.scenario;
  const electionMs = ELECTION_TIMEOUTS_MAX * setup.timing.electionTimeoutMs;
  return stallMsMax(run) + electionMs + RETRY_MS_MAX + slowMs(run) + exchangeMs(setup, LOAD_BYTES);
}

/**
 * How long an outage may outlast its cause. A backed-off timeout runs out while the links reopen,
 * and another follows a split vote. That takes 17.5 s with default flags.
 */
export function recoveryMsMax(run: Run): number {
  const timeoutMs = BACKED_OFF_TIMEOUTS_MAX * run.scenario.setup.timing.electionTimeoutMs;
  return Math.max(RECONNECT_MS_MAX, timeoutMs) + timeoutMs + RETRY_MS_MAX + slowMs(run);
}

/** Long enough for a stall and its consequences. */
const SHORT_FAULT_MS = 10_000;
const LONG_FAULTS_MS = [60_000, 120_000, 180_000] as const;
const LONG_MINORITY_CHANCE = 0.08;
const LEADER_CHANCE = 0.75;

/** Returns the voters in a random order, often with the leader first. */
function shuffleVoters(run: Run, nodes: Nodes, random: Seeded): Nodes {
  const voters = random.shuffled(quorumOf(run, nodes).voters);
  const first = random.chance(LEADER_CHANCE) ? run.cluster.leader() : null;
  return voters.sort((a, b) => Number(b === first) - Number(a === first));
}

/** The healthy nodes must serve throughout `durationMs`. It ends the faults afterwards. */
export function checkMajorityServes(
  run: Run,
  healthy: Nodes,
  faults: LastingFaults,
  { durationMs = SHORT_FAULT_MS, firstExtraMs = 0 } = {},
): void {
  const traffic = new Traffic(run, healthy);
  const boundMs = minorityOutageMsMax(run);
  const demand = { check: MAJORITY_SERVES, boundMs, faults: faults.injected } as const;
  traffic.demand({ ...demand, boundMs: boundMs + firstExtraMs });
  traffic.demand(demand, durationMs);
  traffic.stop();
  faults.end();
}

/** First the majority recovers beside a faulty minority. Then another minority fails. */
function faultyMinority(run: Run, nodes: Nodes, progressMs: number): void {
  const random = run.cluster.random.fork("faulty minority");
  const longMs = random.chance(LONG_MINORITY_CHANCE) ? random.pick(LONG_FAULTS_MS) : undefined;
  for (const round of [{ durationMs: 0, firstExtraMs: progressMs }, { durationMs: longMs }]) {
    const faults = new LastingFaults(run, nodes, random);
    const voters = shuffleVoters(run, nodes, random);
    const minority = voters.slice(0, quorumOf(run, nodes).spare);
    for (const victim of minority) faults.injectAny(victim);
    const leader = run.cluster.leader();
    // The bound for a slow link holds once its queue takes 3 s to send, so every round has a load.
    if (leader !== null && run.scenario.setup.streams) {
      const valueBytes = random.pick([LOAD_BYTES, "mixed", 20_000, 1000] as const);
      if (valueBytes === "mixed") faults.loadMixed(leader);
      else faults.load(leader, valueBytes);
    }
    const healthy = voters.slice(minority.length);
    returnToLimits(run, healthy);
    checkMajorityServes(run, healthy, faults, round);
    demandService(run, nodes, 0, progressMs);
  }
}

/** Lets the faults last for `durationMs` and ends them. The nodes must then serve again. */
export function checkOutageEnds(
  run: Run,
  nodes: Nodes,
  faults: LastingFaults,
  durationMs: number,
): void {
  const traffic = new Traffic(run, nodes);
  run.cluster.run(durationMs);
  faults.end();
  traffic.demand({ check: OUTAGE_ENDS, boundMs: recoveryMsMax(run), faults: faults.injected });
  traffic.stop();
}

/** A minority is down for minutes, and one of the remaining voters is faulty. */
function longOutage(run: Run, nodes: Nodes, progressMs: number): void {
  const random = run.cluster.random.fork("long outage");
  returnToLimits(run, nodes);
  demandService(run, nodes, 0, progressMs);
  const faults = new LastingFaults(run, nodes, random);
  const voters = shuffleVoters(run, nodes, random);
  const { spare } = quorumOf(run, nodes);
  for (const victim of voters.slice(0, spare)) faults.keepDown(victim);
  for (const victim of voters.slice(spare, spare + 1)) {
    if (random.chance(0.6)) faults.failSyncs(victim);
    else faults.injectAny(victim);
  }
  checkOutageEnds(run, nodes, faults, random.pick(LONG_FAULTS_MS));
  demandService(run, nodes, 0, progressMs);
}

/**
 * Hangs the disks of `hung` under writes, and waits until that can be noticed. Like an operator, it
 * then restarts these nodes if any node is unready, and stops `stopped` as soon as all are ready.
 */
export function checkReadiness(
  run: Run,
  nodes: Nodes,
  { hung, stopped }: { readonly hung: Nodes; readonly stopped: SimulatedNode },
  progressMs: number,
): void {
  const { cluster } = run;
  const random = cluster.random.fork("stop");
  const hangs = new LastingFaults(run, nodes, random);
  const stop = new LastingFaults(run, nodes, random);
  const traffic = new Traffic(run, nodes);
  const boundMs = minorityOutageMsMax(run);
  for (const victim of hung) hangs.hangDisk(victim);
  traffic.demand({ check: MAJORITY_SERVES, boundMs, faults: hangs.injected });
  traffic.demand({ check: MAJORITY_SERVES, boundMs, faults: hangs.injected }, stallMsMax(run));
  if (!nodes.every(isReady)) hangs.end();
  if (!cluster.runUntil(() => nodes.every(isReady), progressMs + slowMs(run))) {
    cluster.violate(READINESS, `not all nodes become ready after ${hangs.injected.join("; ")}`);
  }
  stop.keepDown(stopped);
  const faults = [...hangs.injected, ...stop.injected];
  traffic.demand({ check: READINESS, boundMs, faults });
  traffic.stop();
  stop.end();
  hangs.end();
}

/** How long a host's DNS cache can keep a former address. */
export const DNS_TTL_MS = 30_000;
/** The chart's interval between two readiness probes. */
const PROBE_MS = 2000;
/** A dial and its handshake, with a margin. */
const HANDSHAKE_EXCHANGES = 4;
const STALE_CACHE_CHANCE = 0.4;

export interface Rollout {
  readonly order: Nodes;
  /** How long this host's DNS cache keeps the former address of a restarted node. */
  staleMs(host: SimulatedNode): number;
}

/** Restarts each node at a new IP address, and stops the next one as soon as all are ready. */
export function checkRollingRestart(
  run: Run,
  nodes: Nodes,
  { order, staleMs }: Rollout,
  progressMs: number,
): void {
  const { cluster } = run;
  const traffic = new Traffic(run, nodes);
  const faults: string[] = [];
  for (const node of order) {
    const others = nodes.filter((other) => other !== node);
    returnToLimits(run, others);
    const stop = new LastingFaults(run, nodes, cluster.random.fork("rollout"));
    stop.keepDown(node);
    faults.push(`node ${node.id} is restarted`);
    traffic.demand({ check: READINESS, boundMs: minorityOutageMsMax(run), faults });
    for (const other of others) {
      cluster.network.cacheStaleAddress(other.host, node.host, staleMs(other));
    }
    stop.end();
    cluster.run(PROBE_MS + HANDSHAKE_EXCHANGES * exchangeMs(run.scenario.setup));
    const boundMs = DNS_TTL_MS + RECONNECT_MS_MAX + progressMs + slowMs(run);
    if (!cluster.runUntil(() => nodes.every(isReady), boundMs)) {
      cluster.violate(READINESS, `not all nodes become ready after ${faults.join("; ")}`);
    }
  }
  traffic.stop();
}

/** Restarts a follower and then the leader, or two other voters. The second tests the first. */
function rollingRestart(run: Run, nodes: Nodes, progressMs: number): void {
  const random = run.cluster.random.fork("rolling restart");
  const order = shuffleVoters(run, nodes, random).slice(0, 2).reverse();
  const staleMs = () =>
    random.chance(STALE_CACHE_CHANCE) ? random.between(DNS_TTL_MS / 2, DNS_TTL_MS) : 0;
  if (!run.cluster.runUntil(() => nodes.every(isReady), progressMs + slowMs(run))) {
    run.cluster.violate(READINESS, "not all nodes become ready before a rolling restart");
  }
  checkRollingRestart(run, nodes, { order, staleMs }, progressMs);
  for (const from of nodes) {
    for (const to of nodes) run.cluster.network.cacheStaleAddress(from.host, to.host, 0);
  }
}

/**
 * As many disks hang as the cluster tolerates, so that it cannot spare the stopped node. A
 * rolling restart follows.
 */
function readiness(run: Run, nodes: Nodes, progressMs: number): void {
  const random = run.cluster.random.fork("readiness");
  returnToLimits(run, nodes);
  demandService(run, nodes, 0, progressMs);
  const voters = shuffleVoters(run, nodes, random);
  // The promise covers three or more voters, all of which are ready.
  if (voters.length < Math.max(3, run.configuration.voters.length)) return;
  const { spare } = quorumOf(run, nodes);
  const roles = { hung: voters.slice(0, spare), stopped: random.pick(voters.slice(spare)) };
  returnToLimits(run, voters.slice(spare));
  returnToLimits(
    run,
    voters.filter((voter) => voter !== roles.stopped),
  );
  checkReadiness(run, nodes, roles, progressMs);
  demandService(run, nodes, 0, progressMs);
  rollingRestart(run, nodes, progressMs);
  demandService(run, nodes, 0, progressMs);
}

/** Each phase takes the healed nodes, which are more than a quorum. */
export const FAULT_PHASES = { faultyMinority, longOutage, readiness } as const;
export type FaultPhase = keyof typeof FAULT_PHASES;

/** Fractions of all runs. A phase makes its run a third longer, or more if it lasts minutes. */
const PHASE_CHANCES: Readonly<Record<FaultPhase, number>> = {
  faultyMinority: 0.13,
  readiness: 0.05,
  longOutage: 0.03,
};

export function drawFaultPhase(random: Seeded): Pick<Setup, "faultPhase"> {
  let rest = random.next();
  for (const [faultPhase, chance] of Object.entries(PHASE_CHANCES) as [FaultPhase, number][]) {
    rest -= chance;
    if (rest < 0) return { faultPhase };
  }
  return {};
}
