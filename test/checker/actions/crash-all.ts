import type { ActionKind } from "../scenario";

interface Params {
  readonly how: "kill" | "losePower";
  readonly downMs: number;
}

/** All nodes crash at once. Acknowledged writes must survive. */
export const crashAll: ActionKind<Params> = {
  name: "crashAll",
  group: "fault",
  draw: (random) => ({
    how: random.chance(0.2) ? "kill" : "losePower",
    downMs: random.whole(1, 500),
  }),
  perform(run, { how, downMs }) {
    for (const node of run.cluster.nodes) {
      if (node.isUp) node[how]();
      run.later(downMs, () => node.boot());
    }
  },
};
