/** Lists the leader priorities, and explains when leadership moves to a preferred voter. */
import { duration, formatCount } from "../../actors/runtime/status-messages";
import { votersOf } from "../../machines/raft/context";
import { priorityWaitMs } from "../../machines/raft/policy/automatic-transfer";
import { orderSuccessors } from "../../machines/raft/policy/successors";
import type { RaftContext } from "../../machines/raft/types";
import { LEADER_PRIORITY } from "../../model/leader-priority";
import type { NodeId } from "../../model/types";
import type { HealthCheck, HealthInputs } from "./evidence";

/** It never fails the check, because the cluster serves with any leader. */
export function explainPriorities({ diagnostics }: HealthInputs): readonly HealthCheck[] {
  const { context, leaderId, leaderPriorities } = diagnostics;
  const voters = votersOf(context).flatMap(({ id }) => {
    const priority = leaderPriorities.get(id);
    return priority === undefined ? [] : [{ id, priority }];
  });
  if (voters.every(({ priority }) => priority === LEADER_PRIORITY.default)) return [];
  const leader = voters.find(({ id }) => id === leaderId);
  const preferred = voters.filter(({ priority }) => leader && priority > leader.priority);
  const says = [
    voters.map(({ id, priority }) => `node ${id} has priority ${priority}`).join(", "),
    ...preferred.map(({ id }) => `node ${id} is preferred${describeWait(context, id)}`),
  ].join("; ");
  return [{ about: "priority", ok: true, says, numbers: { priority: context.priority } }];
}

function describeWait(context: RaftContext, id: NodeId): string {
  const { fullDisks, leadership, peers, priorityAttempts, timing } = context;
  if (leadership === null) return ", and the leader reports when it takes over";
  if (!peers.has(id)) return ", but is not connected";
  if (fullDisks.has(id)) return ", but its disk is full";
  if (leadership.replaying.has(id)) return ", but is still replaying its log";
  const waitMs = priorityWaitMs(context, id);
  const attempts = priorityAttempts.get(id) ?? 0;
  const doubled = `${formatCount(attempts, "attempt has", "attempts have")} doubled its wait`;
  const rule = `it must keep up for ${duration(waitMs)}${attempts ? `, because ${doubled}` : ""}`;
  const keptUpMs = (leadership.catchUp.get(id)?.roundsKeptUp ?? 0) * timing.electionTimeoutMs;
  if (keptUpMs === 0 || !orderSuccessors(context).includes(id)) {
    return `, but has not kept up: ${rule}`;
  }
  return `, and can take over in ${duration(Math.max(0, waitMs - keptUpMs))}: ${rule}`;
}
