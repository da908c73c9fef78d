/** A leader hands over to one of two ready voters, but only while it is replaying its log. */
import { expect, test } from "bun:test";
import { TRANSFER_RETRY_CHECKS } from "../../src/machines/raft/policy/automatic-transfer";
import { orderSuccessors } from "../../src/machines/raft/policy/successors";
import { simulate } from "../../src/simulation";
import { DEFAULT_TIMING } from "../checker/conditions";
import { bootReplaying } from "../checker/environment/slow-apply";
import { lateFirstCommit } from "../checker/mutants/replays";
import { playScript } from "../checker/mutants/script";
import { inspect } from "../support/inspect";

const { electionTimeoutMs } = DEFAULT_TIMING;
const FOREVER_MS = 600_000;

/** Both voters have the leader's whole log, and its first quorum check is still to come. */
function beforeTransfer() {
  const sim = simulate({ seed: 1, nodes: 3, timing: DEFAULT_TIMING });
  const [leader] = sim.others(sim.leader());
  for (let at = 0; at < 60; at++) sim.set(`key/${at}`, "value").wait();
  sim.kill(leader);
  const replay = bootReplaying(sim.cluster, leader);
  sim.run(3 * electionTimeoutMs);
  sim.transfer(leader).wait();
  sim.run(electionTimeoutMs / 2);
  const [target, other] = orderSuccessors(inspect(leader).raft.context).map((id) =>
    sim.cluster.node(id),
  );
  const comesToLead = (node, timeouts: number) =>
    sim.cluster.runUntil(() => sim.cluster.leader() === node, timeouts * electionTimeoutMs) &&
    replay.isActive;
  return { comesToLead, other, target };
}

test("turns to the other voter if the disk of its target hangs", () => {
  const { comesToLead, other, target } = beforeTransfer();
  target.disk.syncMsMin = FOREVER_MS;
  expect(comesToLead(other, TRANSFER_RETRY_CHECKS + 5)).toBe(true);
});

test("waits for its target if both voters are slow", () => {
  const { comesToLead, other, target } = beforeTransfer();
  for (const { disk } of [target, other]) disk.syncMsMin = 4 * electionTimeoutMs;
  expect(comesToLead(target, 30)).toBe(true);
});

test.each(["empty", "short"] as const)(
  "stays after a late first commit if its log is %s",
  (log) => {
    expect(() => playScript(lateFirstCommit(log), "1", {})).not.toThrow();
  },
);
