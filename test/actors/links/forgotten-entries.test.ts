/** A leader notices a peer whose log is shorter than its acknowledgements. */
import { expect, test } from "bun:test";
import { describeForgottenEntries } from "../../../src/actors/links/forgotten-entries";
import type { RaftContext } from "../../../src/machines/raft/types";
import { logIndex, nodeId } from "../../../src/model/types";
import { SimulatedCluster } from "../../../src/simulation/cluster/cluster";
import { Simulation } from "../../../src/simulation/cluster/simulation";
import { helloOf } from "../../codec/hello-fixture";

test.each([
  ["lacks a committed entry", 9, 8, false, true],
  ["has all that it acknowledged", 12, 9, false, false],
  ["lacks only entries that a later leader may have deleted", 8, 8, false, false],
  ["knows of its loss", 9, 0, true, false],
])("a peer that %s", (_, commitIndex, lastIndex, hasLostEntries, isReported) => {
  const context = { commitIndex, leadership: { matchIndex: new Map([[nodeId(2), 9]]) } };
  const hello = helloOf(2, { lastLogIndex: logIndex(lastIndex), hasLostEntries });
  expect(describeForgottenEntries(context as RaftContext, hello) !== null).toBe(isReported);
});

test("a rolled-back node with --id catches up, and the leader warns", () => {
  const lines: string[] = [];
  const onLogLine = (_: unknown, level: string, line: string) => lines.push(`${level}: ${line}`);
  const kit = new Simulation(new SimulatedCluster({ seed: 1, nodes: 3, streams: true, onLogLine }));
  kit.cluster.boot();
  kit.set("key", "first").wait();
  const [follower = expect.unreachable()] = kit.others(kit.leader());
  const earlier = follower.disk.durableCopy();
  kit.set("key", "second").wait();
  kit.run(200);
  kit.kill(follower);
  follower.disk.rollBackTo(earlier);
  kit.boot(follower);
  kit.until(() => follower.running?.actor.appliedIndex === kit.leader().witness.lastIndex);
  expect(lines).toContainEqual(expect.stringMatching(/^warn: node \d has acknowledged entry/));
});
