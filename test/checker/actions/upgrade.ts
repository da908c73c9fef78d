import type { ActionKind } from "../scenario";

interface Params {
  readonly node: number;
  readonly how: "kill" | "losePower";
  readonly downMs: number;
}

/** A node of an earlier version ends, and starts again as one of the present version. */
export const upgrade: ActionKind<Params> = {
  name: "upgrade",
  group: "upgrade",
  draw: (random, { setup }) => ({
    node: random.whole(1, setup.nodes),
    how: random.pick(["kill", "losePower"] as const),
    downMs: Math.round(random.exponential(100)),
  }),
  perform(run, { node, how, downMs }) {
    const upgraded = run.target(node);
    run.earlier.upgrade(upgraded);
    run.later(downMs, () => upgraded.boot());
    if (upgraded.running) upgraded[how]();
  },
};
