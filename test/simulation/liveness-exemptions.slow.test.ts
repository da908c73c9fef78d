/** Shows that each exemption from the liveness checks is necessary, and none is implicit. */
import { describe, expect, test } from "bun:test";
import type { SimulatedNode } from "../../src/simulation/node/node";
import { partition } from "../checker/actions/partition";
import { newestSegment } from "../checker/invariants/stored-log";
import { coreOf, exemptMissingCore } from "../checker/liveness/core";
import { addLearner } from "../checker/mutants/growing";
import { playScript, type Stage } from "../checker/mutants/script";
import { holdLevel } from "../support/held-level";
import { inspect } from "../support/inspect";

const play = (story: (stage: Stage) => void) => playScript({ seedsMax: 1, play: story }, "excuses");

/**
 * One of three founders is down while another is replaced by a fourth node. Then the third dies.
 */
function lastTwo({ kit, run }: Stage, hasMoved: boolean) {
  const lost = kit.leader();
  const [gone, late] = kit.others(lost);
  if (!gone || !late) throw new Error("three founders");
  const home = run.cluster.network.addressOf(late.id);
  kit.set("key", "1").wait();
  kit.until(() => kit.isAgreed);
  kit.isolate(late);
  kit.kill(late);
  if (hasMoved) run.cluster.rehouse(late, "elsewhere:9080");
  const fresh = kit.join();
  kit.addMember(fresh).wait();
  kit.until(() => run.configuration.voters.length === 4);
  kit.removeMember(gone).wait();
  kit.until(() => gone.end?.kind === "removed");
  run.allowForgetting(lost, "anything");
  kit.kill(lost);
  const core = coreOf(run);
  kit.heal();
  kit.boot(late);
  return { core, fresh, home, late };
}

describe("a node that moved while down and does not know the newer members", () => {
  test("is unreachable, so the liveness check is waived", () =>
    play((stage) => {
      const { core, fresh, home, late } = lastTwo(stage, true);
      expect(core).toEqual([]);
      stage.kit.run(60_000);
      expect(stage.run.cluster.leader()).toBeNull();
      // Only an operator can recover from this.
      stage.kit.kill(late);
      stage.run.cluster.rehouse(late, home);
      stage.kit.boot(late);
      expect([fresh, late]).toContain(stage.kit.leader());
    }));

  test("is reachable at its old address, so the liveness check applies there", () =>
    play((stage) => {
      const { core, fresh, late } = lastTwo(stage, false);
      expect(core).toEqual([late, fresh]);
      expect([fresh, late]).toContain(stage.kit.leader());
    }));
});

/** Restart first, so that the mark covers the whole log and the loss is detectable. */
function loseLastBatch(kit: Stage["kit"], node: SimulatedNode): void {
  kit.kill(node);
  kit.boot(node);
  kit.kill(node);
  const newest = newestSegment(node.disk);
  if (newest === null) throw new Error("a log");
  node.disk.cut(newest.name, newest.borders.at(-2) ?? 0);
  kit.boot(node);
}

test("empty founders wait for a non-voting node's log until it is removed", () =>
  play(({ kit, run }) => {
    // A leader that raises no level appends its first write without waiting for a commit.
    holdLevel(run.cluster);
    const leads = ({ running }: SimulatedNode) => inspect(running)?.raft.role === "Leader";
    kit.until(() => run.cluster.nodes.some(leads));
    const first = kit.leader();
    const blank = kit.others(first);
    // Drop the messages in flight to the blank nodes.
    for (const node of blank) kit.kill(node);
    kit.set("key", "1", { on: first });
    kit.run(1000);
    run.allowForgetting(first, "tail");
    loseLastBatch(kit, first);
    for (const node of blank) kit.boot(node);
    expect(coreOf(run)).toEqual(blank);
    kit.run(60_000);
    expect(run.cluster.leader()).toBeNull();
    kit.kill(first);
    expect(blank).toContain(kit.leader());
    kit.boot(first);
    kit.until(() => kit.isAgreed);
  }));

test("a founder that starts late completes no majority, and has its own exemption", () =>
  play(({ kit, run }) => {
    kit.kill(3);
    const lost = kit.leader();
    kit.set("key", "1").wait();
    kit.run(1000);
    run.allowForgetting(lost, "anything");
    kit.kill(lost);
    kit.boot(3);
    kit.run(60_000);
    expect(run.cluster.leader()).toBeNull();
    expect(coreOf(run)).toEqual([]);
    exemptMissingCore(run);
    expect(run.exemptions.used).toContain("lateFounders");
    expect(run.exemptions.used).not.toContain("noQuorum");
  }));

test("the learner, not another voter, completes the core for a pending promotion", () =>
  play(({ kit, run }) => {
    const learner = addLearner(kit);
    const leader = kit.leader();
    const [follower] = kit.others(leader, learner);
    kit.isolate(leader);
    kit.promote(learner, { on: leader });
    kit.until(() => run.globalState.pendingOf([leader]).length > 0);
    const core = coreOf(run, [leader.host, follower.host]);
    expect(core.map(({ id }) => id).sort()).toEqual([leader.id, follower.id, learner.id].sort());
  }));

test("a partition can isolate a leader that was added by ID", () =>
  play(({ kit, run }) => {
    const added = addLearner(kit);
    kit.promote(added).wait();
    kit.transfer(added).wait();
    const drawn = partition.draw(run.cluster.random, { setup: { nodes: 3, churn: true } });
    partition.perform(run, { ...drawn, shape: "isolateLeader" }, 1);
    for (const { host } of kit.others(added))
      expect(run.cluster.network.isCut(added.host, host)).toBe(true);
  }));

describe("a disk is wiped only if most founders know its previous ID", () => {
  test("not while a founder has no log", () =>
    play(({ kit, run }) => {
      kit.isolate(3);
      const [victim = kit.node(1)] = kit.others(kit.leader(), 3);
      kit.set("key", "1").wait();
      expect(run.allowWipe(victim)).toBe(false);
      kit.heal();
      kit.until(() => kit.isAgreed);
      kit.run(100);
      expect(run.allowWipe(victim)).toBe(true);
    }));

  test("not after its removal, if an absent founder could elect a leader with it", () =>
    play(({ kit, run }) => {
      kit.isolate(3);
      const [victim = kit.node(1)] = kit.others(kit.leader(), 3);
      const fresh = kit.join();
      kit.addMember(fresh).wait();
      kit.until(() => run.configuration.voters.length === 4);
      kit.removeMember(victim).wait();
      kit.until(() => victim.end?.kind === "removed");
      expect(run.allowWipe(victim)).toBe(false);
      expect(run.allowWipe(fresh)).toBe(true);
    }));
});
