import type { ActionKind } from "../scenario";

interface Params {
  /** Index into the removed nodes, modulo their number. */
  readonly which: number;
  readonly isWiped: boolean;
}

/** A removed node restarts, possibly with an empty disk. It must be notified and stop. */
export const restartRemoved: ActionKind<Params> = {
  name: "restartRemoved",
  group: "churn",
  draw: (random) => ({ which: random.whole(0, 5), isWiped: random.chance(0.3) }),
  perform(run, { which, isWiped }) {
    const removed = run.configuration.removed.map(({ id }) => run.cluster.node(id));
    const node = removed[which % Math.max(1, removed.length)];
    if (!node) return;
    if (isWiped) {
      if (!run.allowWipe(node)) return;
      node.wipe();
    }
    node.boot();
  },
};
