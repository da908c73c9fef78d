/**
 * Notifies the Raft machine that a node has led for at least ten minutes. A voter with a higher
 * `--leader-priority` must keep up for a while before it gets the leadership, and that wait grows
 * if it keeps losing it. This notification resets the wait.
 */
import { PRIORITY_WAIT } from "../../machines/raft/policy/automatic-transfer";
import type { NodeId } from "../../model/types";
import type { Module } from "../raft/module";
import type { RaftActor, RoleStatus } from "../raft/raft.actor";
import type { Clock } from "../runtime/clock";

/** The wait of a voter matters only once its leadership has ended, so this needs no timer. */
export class LastingLeader implements Module {
  #leaderId: NodeId | null = null;
  #sinceMs = 0;

  constructor(
    private readonly clock: Clock,
    private readonly raft: Pick<RaftActor, "step">,
  ) {}

  onRoleChanged({ leaderId }: RoleStatus): void {
    const node = this.#leaderId;
    if (leaderId === node) return;
    const nowMs = this.clock.nowMs();
    const hasLasted = node !== null && nowMs - this.#sinceMs >= PRIORITY_WAIT.msMax;
    this.#leaderId = leaderId;
    this.#sinceMs = nowMs;
    if (hasLasted) this.raft.step({ type: "leader.lasted", node });
  }
}
