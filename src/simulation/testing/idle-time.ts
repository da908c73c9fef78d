/**
 * Skips virtual time in which the nodes would only exchange heartbeats.
 *
 * All nodes are suspended together: their timers and monotonic clocks stand still, while the wall
 * clock and the cluster time move on. They wake up in the same state, so election timers and
 * staleness are as they were. A skip ends well before anything is due, and the nodes then catch up
 * on periodic work, such as compacting history, before the application can act again.
 */
import type { ClientNetwork } from "../clients/client-network";
import type { Running, SimulatedNode } from "../node/node";

/**
 * How long the nodes run without traffic before and after a skip. That covers one period of every
 * check that appends entries. A skip is a multiple of it, so heartbeats and expiry checks keep
 * their phase.
 */
export const IDLE_MS = 15_000;
/** The nodes catch up without microtasks, so they must finish before the next client acts. */
const SPARE_MS = 1_000;

/** Skips as much time as possible, or none. Call it only after `IDLE_MS` without traffic. */
export function skipIdleTime({ cluster, hosts }: ClientNetwork): void {
  // A node measures the time of an open request or stream.
  if (hosts.some(({ peers }) => peers.length > 0)) return;
  const { clock, nodes } = cluster;
  const leader = cluster.leader()?.running;
  if (!leader || !nodes.every((node) => isInSync(node, leader.log.lastIndex))) return;
  const processes = nodes.map(({ process }) => process);
  const { time } = leader.actor.parts;
  const untilEventMs = clock.nextDueMs(processes) - clock.nowMs;
  if (lengthOfSkipMs(untilEventMs) <= 0) return;
  const untilExpiryMs = earliestDeadlineMs(leader) - time.advance();
  const skipMs = lengthOfSkipMs(Math.min(untilEventMs, untilExpiryMs));
  if (skipMs <= 0) return;
  clock.suspend(processes, skipMs);
  time.skip(skipMs);
  cluster.run(IDLE_MS);
}

const lengthOfSkipMs = (untilDueMs: number): number =>
  Math.floor((untilDueMs - IDLE_MS - SPARE_MS) / IDLE_MS) * IDLE_MS;

const isInSync = ({ running }: SimulatedNode, lastIndex: number): boolean =>
  running?.actor.appliedIndex === lastIndex && running.actor.raft.hasLeader;

/** The cluster time at which the next key or lease expires, or infinity. */
const earliestDeadlineMs = ({ projection }: Running): number =>
  projection.leases
    .all()
    .reduce((ms, { deadlineMs }) => Math.min(ms, deadlineMs), projection.earliestDeadlineMs);
