/** Bugs in how a client reopens several watches after a break. */

import type { BrokenStream } from "../../../src/client/calls/reopenings";
import { Reopenings } from "../../../src/client/calls/reopenings";
import { endpointOf } from "../../../src/simulation/clients/client-network";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { WATCH_ADVANCES, WATCHES_REOPEN_TOGETHER } from "../check-names";
import { type Mutant, replace } from "./mutant";
import type { Script, Stage } from "./script";

const KEY = "reopened";
/** Longer than the pause before a watch reopens, and shorter than the timeout of an attempt. */
const REOPENED_MS_MAX = 1_000;

/** Starts a client with one watch on each of `nodes`, and its endpoints in the order of `order`. */
export function startWatches(
  { demand, kit, run }: Stage,
  order: readonly SimulatedNode[],
  nodes: readonly SimulatedNode[],
) {
  kit.until(() => kit.nodes.every((node) => run.past.isKeptOn(node)));
  const revisions = nodes.map(() => -1);
  const host = run.programs.start("watcher", async (host) => {
    const client = host.createClient({ endpoints: order.map(endpointOf) });
    for (const [index, node] of nodes.entries()) {
      Reflect.get(client, "shared").calls.endpoints.moveTo(endpointOf(node));
      const watch = client.watch({ key: KEY, progress: true });
      run.programs.runOn(host, async () => {
        for await (const { revision } of watch) revisions[index] = revision;
      });
    }
  });
  demand(WATCH_ADVANCES, () => Math.min(...revisions) >= 0, REOPENED_MS_MAX);
  /** Writes the key at `node`. Every watch must emit that change within `ms`. */
  const demandChange = (node: SimulatedNode, ms: number) => {
    let written = Number.POSITIVE_INFINITY;
    run.programs.start(`writer at ${kit.nowMs}`, async (writer) => {
      const client = writer.createClient({ endpoints: [endpointOf(node)] });
      written = (await client.set(KEY, 1)).revision;
    });
    demand(WATCH_ADVANCES, () => Math.min(...revisions) >= written, ms);
  };
  return { demandChange, host };
}

const breakingAll: Script = {
  seedsMax: 1,
  play(stage) {
    const { demand, kit, run } = stage;
    const leader = kit.leader();
    const { demandChange, host } = startWatches(stage, kit.nodes, [leader, leader, leader]);
    run.cluster.act(() => host.resetConnections());
    demandChange(leader, REOPENED_MS_MAX);
    demand(WATCHES_REOPEN_TOGETHER, () => host.peers.length === 1, 0);
  },
};

/** Two watches lose their nodes, and the next endpoint of the first is the node of the second. */
const leavingTwoNodes: Script = {
  seedsMax: 1,
  play(stage) {
    const { kit, run } = stage;
    const leader = kit.leader();
    const followers = kit.others(leader);
    const { demandChange, host } = startWatches(stage, [...followers, leader], followers);
    for (const follower of followers) {
      run.cluster.act(() => host.resetConnections(follower));
      host.cut(follower, ["toNode"]);
      kit.run(10);
    }
    demandChange(leader, REOPENED_MS_MAX);
  },
};

export const reopeningMutants: readonly Mutant[] = [
  {
    id: "watches-reopen-alone",
    bug: "Each broken watch has a pause of its own, and then opens its own connection.",
    source: "ours: a fleet with TLS returned slowly after a restart",
    caughtBy: [WATCHES_REOPEN_TOGETHER],
    patches: (countCall) => [
      replace<Reopenings["wait"]>(
        Reopenings.prototype,
        "wait",
        (wait) =>
          function (this: Reopenings, ...args) {
            countCall();
            return wait.apply(new Reopenings(Reflect.get(this, "runtime")), args);
          },
      ),
    ],
    script: breakingAll,
  },
  {
    id: "watch-led-back-to-failed-node",
    bug: "All watches reopen at the next endpoint of the first, even one that has just left it.",
    source: "ours",
    caughtBy: [WATCH_ADVANCES],
    patches: (countCall) => [
      replace(Reopenings.prototype, "chooseEndpoint", () => ([first]: BrokenStream[]) => {
        countCall();
        return first?.endpoints.current;
      }),
    ],
    script: leavingTwoNodes,
  },
];
