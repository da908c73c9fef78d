import { type ActionKind, drawTarget, type Target } from "../scenario";

interface Params {
  readonly node: Target;
  readonly ms: number;
}

/** Pauses a process with SIGSTOP and resumes it later. */
export const pause: ActionKind<Params> = {
  name: "pause",
  group: "fault",
  draw: (random, plan) => ({
    node: drawTarget(random, plan),
    ms: Math.round(random.exponential(random.pick([50, 500, 2000]))),
  }),
  perform(run, { node, ms }) {
    const victim = run.target(node);
    victim.pause();
    run.later(ms, () => victim.resume());
  },
};
