import { type ActionKind, drawTarget, type Target } from "../scenario";
import { allowFailedStart, isFull } from "./full-disk";

interface Params {
  readonly node: Target;
  readonly downMs: number;
}

/**
 * A majority reports that a node's state has diverged. The node stops, discards its state and log
 * at the next start, and receives them again.
 */
export const distrust: ActionKind<Params> = {
  name: "distrust",
  group: "fault",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    downMs: random.whole(10, 1000),
  }),
  perform(run, { node, downMs }) {
    const victim = run.target(node);
    if (!victim.running || (run.isDamaged(victim) && !run.mustCatchUp(victim))) return;
    if (victim.witness.lastIndex === 0 || !run.allowForgetting(victim, "tail")) return;
    const { log, snapshots } = victim.running;
    const distrust = { upTo: log.lastIndex, reason: "a majority has another state" };
    // The marker can use up the reserve, without which the node may be unable to start.
    if (isFull(victim)) allowFailedStart(run, victim);
    // Run as the process, because it may crash partway through.
    victim.process.run(() => snapshots.markCorrupt(distrust));
    victim.kill();
    run.later(downMs, () => victim.boot());
  },
};
