/** Random histories in which the disks of named nodes are corrupted or rolled back. */
import type { SimulatedNode } from "../../src/simulation/node";
import { Seeded } from "../../src/simulation/seeded";
import { ROLLBACK_FILE } from "../../src/store/directory/damage-records";
import { HARD_STATE_FILE, slotOffset } from "../../src/store/directory/hard-state";
import { IDENTITY_FILE } from "../../src/store/directory/identity";
import { areVoters, ENROLLMENT } from "./liveness/named-nodes";
import { playScript, type Stage } from "./mutants/script";

const SETTLE_MS_MAX = 30_000;
/** An offset within the first record of each file. */
const RECORD_OFFSET = 30;

/** Each corrupts a stopped node's disk in a way that a restart cannot repair. */
export const corruptions = {
  log({ disk }: SimulatedNode, bit = 0): void {
    const [first = ""] = disk.list().filter((name) => name.startsWith("log-"));
    disk.flipBit(first, RECORD_OFFSET, bit);
  },
  hardState({ disk }: SimulatedNode, bit = 0): void {
    for (const slot of [0, 1]) disk.flipBit(HARD_STATE_FILE, slotOffset(slot) + 12, bit);
  },
  identity({ disk }: SimulatedNode, bit = 0): void {
    disk.flipBit(IDENTITY_FILE, RECORD_OFFSET, bit);
  },
};

/** Plays one history with all invariants. Throws `InvariantViolation`. */
export function playDamage(seed: string): void {
  const random = new Seeded(seed).fork("damage");
  const nodes = random.pick([3, 3, 4, 5]);
  const play = (stage: Stage) => {
    settle(stage);
    // At most as many rounds as one node may replace itself.
    for (let round = 0; round < 3; round++) playRound(stage, random);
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
    rollBack(stage, victim);
  } else {
    kit.kill(victim);
    random.pick(Object.values(corruptions))(victim, random.whole(0, 7));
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
  stage.demand("a damaged node is replaced and keeps its files", isReplaced, SETTLE_MS_MAX);
  settle(stage);
}

/** Peers detect a rollback only if they have seen a later start, so the node restarts first. */
function rollBack(stage: Stage, victim: SimulatedNode): void {
  const { kit, run } = stage;
  const earlier = victim.disk.durableCopy();
  // Simulated starts with the same incarnation look alike, so the peers must see a higher one.
  for (let starts = 0; starts < 2; starts++) {
    kit.kill(victim);
    kit.boot(victim);
    kit.run(100);
  }
  settle(stage);
  kit.kill(victim);
  run.rollBack(victim, earlier);
  kit.boot(victim);
  stage.demand("a rollback is detected", () => victim.disk.has(ROLLBACK_FILE), SETTLE_MS_MAX);
}

/** Waits until all nodes vote and are connected, with writes and reads on each. */
function settle({ demand, kit, read, run, write }: Stage): void {
  demand(ENROLLMENT, () => areVoters(run, kit.nodes), SETTLE_MS_MAX);
  for (const node of kit.nodes) {
    write(node, `at ${node.wallMs}`);
    kit.run(100);
    read(node);
  }
}
