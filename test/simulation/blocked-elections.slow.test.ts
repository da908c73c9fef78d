/**
 * A leader fails during a promotion or a demotion, while it reaches only the learner. Leaders up to
 * 0.10.0 gave that node the newest log, which blocks elections. A mutant stands in for them in the
 * tests of the remedy in docs/operations/older-releases.md.
 */

import { drainMicrotasks } from "bun:jsc";
import { describe, expect, test } from "bun:test";
import { explain } from "../../src/observe/why/why";
import { recover } from "../../src/program/recovery/recover";
import { simulate } from "../../src/simulation";
import { SimulatedProcess } from "../../src/simulation/runtime/simulated-process";
import {
  interruptDemotion,
  interruptPromotion,
  learnerGetsFirstEntry,
  learnerGetsPendingChange,
} from "../checker/mutants/blocked-elections";
import { whilePatched } from "../checker/mutants/mutant";
import { inspect } from "../support/inspect";

function found(nodes: number) {
  const timing = { electionTimeoutMs: 500, heartbeatIntervalMs: 100 };
  const sim = simulate({ seed: 1, nodes, named: true, streams: true, timing });
  sim.cluster.runMicrotasks = drainMicrotasks;
  awaitVoters(sim, sim.nodes);
  sim.set("key", "kept").wait();
  sim.run(1000);
  return sim;
}

function awaitVoters(sim, nodes) {
  const knowsAll = ({ running }) =>
    running?.actor.raft.configuration.voters.length === nodes.length;
  sim.until(() => nodes.every(knowsAll), 60_000);
}

const why = (node) =>
  explain({
    diagnostics: node.running.actor.diagnostics(),
    state: inspect(node).raft.roleStatus.state,
    ...{ inStateMs: 0, lastElection: null, clockAnomaly: null, certificates: [], exposure: null },
    stalledForMs: () => 0,
  });

/** Runs `balsa recover --yes` on a stopped node, and returns whether it has recovered. */
async function runRecovery(sim, node) {
  const clock = sim.cluster.clock.clockOf(new SimulatedProcess(() => {}), () => 0);
  const probe = async (_, { address }) => {
    const peer = sim.nodes.find((other) => other.address === address);
    return peer.running && inspect(peer).roster.state();
  };
  const command = { isConfirmed: true, isForced: false, nodeId: null, peerAddress: null };
  const dependencies = { probe, print() {}, randomHex: "a".repeat(12), wallMs: node.wallMs };
  const isRecovered = await recover(node.disk.mount(clock), command, dependencies);
  node.disk.kill();
  return isRecovered;
}

function expectToServe(sim, nodes) {
  sim.set("other", "new", { on: sim.leader() }).wait();
  sim.until(() => nodes.every((node) => sim.textAt(node, "other") === "new"));
  for (const node of nodes) expect(sim.textAt(node, "key")).toBe("kept");
}

const CHANGES = [
  { change: "promotion", nodes: 3, interrupt: interruptPromotion, mutant: learnerGetsFirstEntry },
  { change: "demotion", nodes: 4, interrupt: interruptDemotion, mutant: learnerGetsPendingChange },
];

test.each(CHANGES)(
  "three nodes of four serve after an interrupted $change",
  ({ interrupt, nodes }) => {
    const sim = found(nodes);
    expectToServe(sim, sim.others(interrupt(sim).failed));
  },
);

describe.each(CHANGES)(
  "if an old leader fails during a $change",
  ({ interrupt, mutant, nodes }) => {
    function block() {
      const sim = found(nodes);
      const interruption = whilePatched(mutant, new Map(), () => interrupt(sim));
      expect(sim.cluster.runUntil(() => sim.cluster.leader() !== null, 15_000)).toBe(false);
      return { sim, ...interruption };
    }

    test("the cluster serves without loss once the failed node returns", () => {
      const { failed, sim } = block();
      sim.boot(failed);
      awaitVoters(sim, sim.nodes);
      expectToServe(sim, sim.nodes);
    });

    test("`why` blames only the failed node, and names the newer log", () => {
      const { failed, learner, sim } = block();
      for (const node of sim.others(failed)) {
        const { facts, summary } = why(node);
        const problems = facts.filter(({ ok }) => !ok).map(({ about }) => about);
        expect(problems).toEqual(["leader", "writes", "ready", `peer/${failed.id}`]);
        expect(summary).toContain(node === learner ? "is not a voter" : "have a newer log");
      }
    });

    test("the node with the newest log can be recovered once all nodes are stopped", async () => {
      const { failed, learner, sim } = block();
      const others = sim.others(failed, learner);
      sim.kill(learner);
      expect(await runRecovery(sim, learner)).toBe(false);
      for (const node of others) sim.kill(node);
      expect(await runRecovery(sim, learner)).toBe(true);
      sim.boot(learner);
      awaitVoters(sim, [learner]);
      expectToServe(sim, [learner]);
      for (const node of others) {
        node.peers = sim.others(failed);
        sim.wipe(node);
        sim.boot(node);
      }
      awaitVoters(sim, sim.others(failed));
      expectToServe(sim, sim.others(failed));
    });
  },
);
