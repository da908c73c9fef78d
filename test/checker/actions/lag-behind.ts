import type { NodeId } from "../../../src/model/types";
import type { Run } from "../run";
import { type ActionKind, drawTarget, type Target } from "../scenario";
import { takeSnapshot } from "./snapshot";

/** Interval for checking whether the node lags far enough. */
const POLL_MS = 50;

interface Params {
  readonly node: Target;
  readonly how: "isDown" | "isCutOff";
  /** Whether clients keep requesting snapshots on the leader. */
  readonly isHurried: boolean;
  readonly msMax: number;
}

/** A node stays away until the leader has truncated entries it needs, which forces a snapshot. */
export const lagBehind: ActionKind<Params> = {
  name: "lagBehind",
  group: "fault",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    how: random.pick(["isDown", "isCutOff"] as const),
    isHurried: random.chance(0.7),
    msMax: random.whole(500, 4000),
  }),
  perform(run, { node, how, isHurried, msMax }) {
    const victim = run.target(node);
    const { clock, network } = run.cluster;
    const untilMs = clock.nowMs + msMax;
    if (how === "isDown") victim.kill();
    else cutOff(run, victim.host);
    const poll = () => {
      const leader = run.cluster.leader();
      const baseIndex = leader?.running?.log.baseIndex ?? 0;
      if (baseIndex > victim.witness.lastIndex || clock.nowMs >= untilMs) {
        if (how === "isDown") victim.boot();
        else network.heal();
        return;
      }
      if (isHurried && leader !== null) takeSnapshot(run, leader, POLL_MS * 2);
      run.later(POLL_MS, poll);
    };
    run.later(POLL_MS, poll);
  },
};

function cutOff({ cluster }: Run, host: NodeId): void {
  for (const other of cluster.nodes) {
    if (other.host === host) continue;
    cluster.network.cut(host, other.host);
    cluster.network.cut(other.host, host);
  }
}
