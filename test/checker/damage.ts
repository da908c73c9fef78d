/** Random histories in which the disks of named nodes are corrupted or rolled back. */
import type { SimulatedNode } from "../../src/simulation/node/node";
import { Seeded } from "../../src/simulation/runtime/seeded";
import { ROLLBACK_FILE } from "../../src/store/directory/damage-records";
import { IDENTITY_FILE } from "../../src/store/directory/identity";
import { DAMAGED_NODE_REPLACED, ENROLLMENT, ROLLBACK_DETECTED } from "./check-names";
import { corruptions, FATAL_CORRUPTIONS } from "./environment/corruptions";
import { areVoters } from "./liveness/named-nodes";
import { CLIENT_TIMEOUT_MS, plainWrite, playScript, type Stage } from "./mutants/script";

const SETTLE_MS_MAX = 30_000;
/** Above the IDs of the clients that a script creates. */
const FIRST_LOAD_CLIENT = 100_000;
/** The mean pause between two requests. */
const REQUEST_PAUSE_MS = 60;

/** Plays one history with all checks. Throws `InvariantViolation`. */
export function playDamage(seed: string): void {
  const random = new Seeded(seed).fork("damage");
  playUnderLoad(seed, random.pick([3, 3, 4, 5]), (stage) => {
    settle(stage);
    // At most as many rounds as one node may replace itself.
    for (let round = 0; round < 3; round++) playRound(stage, random);
  });
}

/**
 * Plays a script on named nodes while clients read and write on all of them. The liveness phase and
 * the linearizability search follow, as in a drawn scenario.
 */
export function playUnderLoad(seed: string, nodes: number, script: (stage: Stage) => void): void {
  const random = new Seeded(seed).fork("load");
  const play = (stage: Stage) => {
    const { kit, run } = stage;
    let clients = FIRST_LOAD_CLIENT;
    const request = () => {
      const [node, id] = [random.pick(kit.nodes), clients++];
      if (random.chance(0.5)) run.clients.read(id, node, "key", CLIENT_TIMEOUT_MS);
      else run.clients.write(id, node, plainWrite(`load ${id}`), CLIENT_TIMEOUT_MS);
      run.later(random.exponential(REQUEST_PAUSE_MS), request);
    };
    run.later(0, request);
    script(stage);
    run.checkOutcome();
  };
  const setup = { nodes, naming: { hosts: nodes }, streams: true };
  playScript({ seedsMax: 1, setup, play }, seed, {});
}

function playRound(stage: Stage, random: Seeded): void {
  const { kit, run } = stage;
  const victim = random.pick(kit.nodes);
  const other = random.pick(kit.nodes.filter((node) => node !== victim));
  const formerId = victim.id;
  if (!run.allowForgetting(victim, "anything")) throw new Error("the cluster has not settled");
  if (random.chance(0.4)) {
    const isFollower = victim !== kit.leader();
    rollBack(stage, victim, isFollower && random.chance(0.6) ? 0 : 2);
  } else {
    kit.kill(victim);
    corruptions[random.pick(FATAL_CORRUPTIONS)](victim, random.whole(0, 7));
  }
  // The replacement is disturbed. In a cluster of three, the loss of `other` costs the majority.
  for (let faults = random.whole(0, 3); faults > 0; faults--) {
    kit.boot(victim);
    kit.run(random.exponential(200));
    stage.write(other, `during ${formerId}.${faults}`);
    run.cluster.act(() => random.pick([victim, other]).losePower());
    kit.run(random.exponential(300));
  }
  for (const node of kit.nodes) kit.boot(node);
  const isReplaced = () =>
    victim.running !== null &&
    victim.id !== formerId &&
    victim.disk.has(`removed-${IDENTITY_FILE}`);
  stage.demand(DAMAGED_NODE_REPLACED, isReplaced, SETTLE_MS_MAX);
  settle(stage);
}

/**
 * Rolls a node back to a copy from `restarts` starts ago. With 0, only the leader detects it.
 * Simulated starts with the same incarnation look alike, so the other peers need two.
 */
export function rollBack(stage: Stage, victim: SimulatedNode, restarts: 0 | 2): void {
  const { kit, run } = stage;
  const earlier = victim.disk.durableCopy();
  for (let starts = 0; starts < restarts; starts++) {
    kit.kill(victim);
    kit.boot(victim);
    kit.run(100);
  }
  settle(stage);
  kit.kill(victim);
  run.rollBack(victim, earlier);
  kit.boot(victim);
  stage.demand(ROLLBACK_DETECTED, () => victim.disk.has(ROLLBACK_FILE), SETTLE_MS_MAX);
}

/** Waits until all nodes vote and are connected, with writes and reads on each. */
export function settle({ demand, kit, read, run, write }: Stage): void {
  demand(ENROLLMENT, () => areVoters(run, kit.nodes), SETTLE_MS_MAX);
  for (const node of kit.nodes) {
    write(node, `at ${node.wallMs}`);
    kit.run(100);
    read(node);
  }
}
