import type { ActionKind } from "../scenario";

interface Params {
  /** Delay after the election. */
  readonly afterMs: number;
  readonly ms: number;
}

/**
 * The next leader is isolated right after its election. Its first entry, which is a configuration
 * in a new cluster, must be overwritten by its successor.
 */
export const isolateElected: ActionKind<Params> = {
  name: "isolateElected",
  group: "fault",
  draw: (random, { setup }) => ({
    afterMs: random.chance(0.5) ? 0 : random.whole(1, 10),
    ms: setup.timing.electionTimeoutMs * random.whole(3, 8),
  }),
  perform(run, { afterMs, ms }) {
    const { network, nodes } = run.cluster;
    run.whenElected(({ host }) => {
      run.later(afterMs, () => {
        const others = nodes.filter((node) => node.host !== host).map((node) => node.host);
        network.partition([[host], others]);
        run.later(ms, () => network.heal());
      });
    });
  },
};
