import { type ActionKind, drawTarget, type Target } from "../scenario";

interface Params {
  readonly node: Target;
  readonly downMs: number;
}

/** A node restarts with its old ID on an empty disk, and must be rejected. */
export const wipe: ActionKind<Params> = {
  name: "wipe",
  group: "fault",
  draw: (random, plan) => ({ node: drawTarget(random, plan), downMs: random.whole(10, 2000) }),
  perform(run, { node, downMs }) {
    const victim = run.target(node);
    if (!run.allowWipe(victim)) return;
    victim.wipe();
    run.later(downMs, () => victim.boot());
  },
};
