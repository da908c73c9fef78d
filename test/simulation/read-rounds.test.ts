import { expect, test } from "bun:test";
import { playScript } from "../checker/mutants/script";
import { inspect } from "../support/inspect";

const timing = { electionTimeoutMs: 5000, heartbeatIntervalMs: 1000 };

test.each([
  [3, 1],
  [5, 2],
])("a read on the leader of %d nodes asks %d of its followers", (nodes, asked) => {
  const play = ({ kit, run }) => {
    run.cluster.network.faults = { ...run.cluster.network.faults, delayMsMean: 0.05 };
    kit.run(12_000);
    const leader = kit.leader();
    // Start just after a heartbeat, which goes to all followers.
    const round = () => inspect(leader).context.leadership.round;
    const before = round();
    kit.until(() => round() > before);
    kit.run(10);
    const recipients = [];
    run.cluster.observe({ onSent: (node, { to }) => node === leader && recipients.push(to) });
    for (let reads = 0; reads < 10; reads++) kit.get("key", { on: leader }).wait();
    expect(recipients).toHaveLength(10 * asked);
    expect(new Set(recipients).size).toBe(asked);
  };
  playScript({ setup: { nodes, timing }, seedsMax: 1, play }, "1", {});
});
