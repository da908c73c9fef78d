/** The log lines and diagnostics of running nodes, while roles and links change. */
import { expect, test } from "bun:test";
import { simulate } from "../../../src/simulation";

/** Three nodes that agree on one key. `take` returns a node's lines since the last call. */
function logging() {
  const lines = new Map([1, 2, 3].map((id) => [id, []]));
  const onLogLine = ({ id }, level, message) => lines.get(id).push(`${level}: ${message}`);
  const sim = simulate({ seed: 1, nodes: 3, onLogLine });
  sim.set("key", "value").wait();
  sim.run(200);
  const leader = sim.leader();
  const take = ({ id }, pattern = /./) =>
    lines
      .get(id)
      .splice(0)
      .filter((line) => pattern.test(line));
  return { followers: sim.others(leader), leader, sim, take };
}
const diagnosticsOf = ({ running }) => running.actor.diagnostics();

test("a node logs each new link, lost link, leader and transfer once", () => {
  const { followers, leader, sim, take } = logging();
  const [next, third] = followers;
  const leads = (name: string, { currentTerm } = diagnosticsOf(leader).context) =>
    `${name} is the leader of term ${currentTerm}`;
  expect(take(leader, /is the leader/)).toEqual([`info: ${leads("this node")}`]);
  expect(take(next, /is the leader/)).toEqual([`info: ${leads(`node ${leader.id}`)}`]);
  expect(take(third, /is reachable/).sort()).toEqual(
    sim.others(third).map(({ id }) => `info: node ${id} is reachable`),
  );

  sim.transfer(next).wait();
  sim.run(200);
  expect(take(leader)).toEqual([
    `info: this node is transferring leadership to node ${next.id}`,
    "info: this node is no longer the leader; this node is waiting for a leader",
    `info: ${leads(`node ${next.id}`)}`,
  ]);
  expect(take(next)).toEqual([
    expect.stringMatching(/^info: no leader: this node is requesting votes in term/),
    `info: ${leads("this node")}`,
  ]);
  expect(take(third)).toEqual([`info: ${leads(`node ${next.id}`)}`]);

  sim.kill(third);
  sim.run(500);
  expect(take(next)).toEqual([`warn: node ${third.id} unreachable: connection reset`]);
  sim.boot(third);
  sim.run(500);
  expect(take(next)).toEqual([`info: node ${third.id} is reachable`]);
});

test("diagnostics follow a node from health through the loss of its quorum to its stop", () => {
  const { followers, leader, sim } = logging();
  for (const node of sim.nodes) {
    const { bytesWritten, lastIndex, syncs } = node.running.log;
    expect(diagnosticsOf(node)).toMatchObject({
      ...{ id: node.id, leaderId: leader.id, role: node === leader ? "Leader" : "Follower" },
      ...{ appliedIndex: lastIndex, notReadyReason: null, isLeaving: false, isStopping: false },
      ...{ readsInFlight: 0, writes: { inFlight: 0 }, alarms: [], needsAccounts: false },
      quorum: { voters: 3, needed: 2, reachable: 3 },
      peers: sim.others(node).map(({ id }) => ({ id, healthy: true, voter: true })),
      disk: {
        ...{ bytesWritten, lastIndex, syncs, durableIndex: lastIndex, slowSyncMs: null },
        ...{ hasFreeSpace: true, isFull: false, quorumHasFreeSpace: true },
      },
      store: { keys: 1, revision: 1 },
    });
  }

  for (const follower of followers) sim.kill(follower);
  sim.set("other", "value", { on: leader });
  sim.get("key", { on: leader });
  sim.run(10);
  expect(diagnosticsOf(leader)).toMatchObject({ writes: { inFlight: 1 }, readsInFlight: 1 });
  const { actor } = leader.running;
  sim.until(() => diagnosticsOf(leader).notReadyReason !== null);
  expect(diagnosticsOf(leader)).toMatchObject({
    ...{ leaderId: null, quorum: { reachable: 1 } },
    notReadyReason: expect.stringMatching(/^no leader: 2 voters needed, 1 reachable; node/),
  });
  sim.cluster.act(() => void actor.handOver());
  expect(actor.diagnostics()).toMatchObject({ isLeaving: true, isStopping: false });
  sim.cluster.act(() => void actor.stop());
  expect(actor.diagnostics()).toMatchObject({ isStopping: true, readsInFlight: 0 });
});
