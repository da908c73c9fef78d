import { type ActionKind, hostCount } from "../scenario";

interface Params {
  /** The new list has this many nodes, and always the founders. */
  readonly count: number;
  /** When each listed node restarts. One that does not keeps its stale list for now. */
  readonly restartsMs: readonly (number | null)[];
  /** Whether the unlisted nodes are stopped. They keep their lists, and faults may restart them. */
  readonly stopsUnlisted: boolean;
}

/** An operator scales a cluster of named nodes up or down by changing `--peers`. */
export const changePeers: ActionKind<Params> = {
  name: "changePeers",
  group: "naming",
  draw(random, { setup }) {
    const count = random.whole(setup.nodes, hostCount(setup));
    const drawRestart = () => (random.chance(0.4) ? Math.round(random.exponential(1000)) : null);
    const restartsMs = Array.from({ length: count }, drawRestart);
    return { count, restartsMs, stopsUnlisted: random.chance(0.8) };
  },
  perform(run, { count, restartsMs, stopsUnlisted }) {
    const { cluster, globalState } = run;
    // Founders must have equal lists.
    if (globalState.leaders.size === 0) return;
    while (cluster.nodes.length < count && run.recruit() !== null);
    const listed = cluster.nodes.slice(0, count);
    for (const [position, node] of listed.entries()) {
      node.peers = listed;
      const restartMs = restartsMs[position] ?? null;
      if (node.host > run.scenario.setup.nodes) node.boot();
      if (restartMs === null) continue;
      run.later(restartMs, () => {
        node.kill();
        node.boot();
      });
    }
    if (stopsUnlisted) for (const node of cluster.nodes.slice(count)) node.kill();
  },
};
