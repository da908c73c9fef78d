/** Scripts for the election that follows when the leader becomes unreachable. */
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { FAILOVER } from "../check-names";
import { applyConditions } from "../conditions";
import type { Script, Stage } from "./script";
import { stableTerms } from "./stable-terms";

/** The default timing of a real node. */
const timing = { electionTimeoutMs: 500, heartbeatIntervalMs: 100 };

function settle({ kit }: Stage) {
  const leader = kit.leader();
  kit.run(1000);
  const [first, second] = kit.others(leader);
  if (first === undefined || second === undefined) throw new Error("expected three nodes");
  return { leader, followers: [first, second] as const };
}

function demandWrite({ demand, kit }: Stage, on: SimulatedNode, ms: number): void {
  const write = kit.set("key", "after the failover", { on });
  demand(FAILOVER, () => write.isAnswered && !write.error, ms);
}

function resetLinks({ run }: Stage, one: SimulatedNode, other: SimulatedNode): void {
  run.cluster.act(() => {
    run.cluster.network.reset(one.id, other.id);
    run.cluster.network.reset(other.id, one.id);
  });
}

export const killedLeader: Script = {
  setup: { timing },
  seedsMax: 2,
  play(stage) {
    const { followers, leader } = settle(stage);
    stage.kit.kill(leader);
    stage.kit.run(5);
    demandWrite(stage, followers[1], 95);
  },
};

/** Only the first follower has the last entry, and the second one notices the failure late. */
export const lateFollower: Script = {
  setup: { timing },
  seedsMax: 2,
  play(stage) {
    const { kit } = stage;
    const { followers, leader } = settle(stage);
    const [first, second] = followers;
    kit.cut(leader, second);
    kit.set("key", "not on the second follower", { on: leader }).wait();
    kit.heal();
    kit.cut(first, second);
    kit.kill(leader);
    kit.run(20);
    kit.heal();
    demandWrite(stage, first, 200);
  },
};

/** The second turn begins before the pre-vote of the first arrives. One term must suffice. */
export const distantFollowers: Script = {
  setup: { timing, streams: true },
  seedsMax: 2,
  play(stage) {
    const { demand, kit } = stage;
    const { leader } = settle(stage);
    applyConditions(kit.cluster, { fromMs: 0, roundTripMs: 80, syncMs: 50 });
    kit.run(1000);
    const { term } = leader.durableHardState;
    kit.kill(leader);
    demand(FAILOVER, () => kit.cluster.leader()?.durableHardState.term === term + 1, 500);
  },
};

/** The follower with the first turn sends pre-votes, but receives nothing from the others. */
export const deafFollower = (roundTripMs: number, boundMs: number): Script => ({
  setup: { timing, nodes: 5, streams: true },
  seedsMax: 2,
  play(stage) {
    const { demand, kit } = stage;
    const { followers, leader } = settle(stage);
    const [deaf] = followers;
    applyConditions(kit.cluster, { fromMs: 0, roundTripMs });
    for (const node of kit.others(leader)) if (node !== deaf) kit.cut(node, deaf);
    kit.kill(leader);
    demand(FAILOVER, () => kit.cluster.leader() !== null, boundMs);
  },
});

/** A follower loses its connections to the leader and cannot reconnect. */
export const brokenLink: Script = {
  setup: { timing },
  seedsMax: 2,
  play(stage) {
    const { followers, leader } = settle(stage);
    stage.kit.cut(leader, followers[0]);
    stage.kit.cut(followers[0], leader);
    resetLinks(stage, leader, followers[0]);
    stableTerms(stage, 3000);
  },
};

/** The link between the leader and a follower breaks and recovers at random intervals. */
export const flappingLink: Script = {
  setup: { timing },
  seedsMax: 2,
  play(stage) {
    const { kit, run } = stage;
    const { followers, leader } = settle(stage);
    const random = run.cluster.random.fork("flapping");
    for (let flap = 0; flap < 12; flap++) {
      kit.cut(leader, followers[0]);
      kit.cut(followers[0], leader);
      resetLinks(stage, leader, followers[0]);
      stableTerms(stage, random.whole(1, 300));
      kit.heal();
      stableTerms(stage, random.whole(1, 300));
    }
  },
};

/** All connections of a healthy leader are reset at once, as when a firewall restarts. */
export const resetConnections: Script = {
  setup: { timing },
  seedsMax: 10,
  play(stage) {
    const { followers, leader } = settle(stage);
    for (let reset = 0; reset < 3; reset++) {
      for (const follower of followers) resetLinks(stage, leader, follower);
      stableTerms(stage, 6000);
    }
  },
};
