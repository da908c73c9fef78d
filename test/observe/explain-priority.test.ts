/** Tests how priorities and a hung disk are explained. */
import { expect, test } from "bun:test";
import { DISK_HUNG } from "../../src/actors/runtime/status-messages";
import { explain } from "../../src/observe/why/why";
import { DEFAULT_TIMING } from "../checker/conditions";
import { bootReplaying } from "../checker/environment/slow-apply";
import { setPriority } from "../checker/mutants/successors";
import { evidence, leading } from "./evidence";
import { WatchedCluster } from "./watched-cluster";

const saysOf = ({ facts }, about) => facts.find((fact) => fact.about === about)?.says;

test("explains when leadership moves to a preferred voter, and why it does not", () => {
  const cluster = new WatchedCluster({ seed: 1, nodes: 3, timing: DEFAULT_TIMING });
  const { sim } = cluster;
  const leader = sim.leader();
  const [preferred, other] = sim.others(leader);
  const says = (node = leader) => saysOf(cluster.why(node), "priority");
  sim.run(1000);
  expect(says()).toBeUndefined();

  setPriority({ kit: sim }, preferred, 80);
  sim.run(4000);
  expect(says()).toContain(`node ${preferred.id} has priority 80`);
  expect(says()).toMatch(
    /is preferred, and can take over in [67](\.5)? s: it must keep up for 10 s$/,
  );
  expect(says(other)).toEndWith("is preferred, and the leader reports when it takes over");
  sim.run(10_000);
  expect(says(preferred)).not.toContain("preferred");

  sim.transfer(leader).wait();
  expect(says()).toEndWith(
    "but has not kept up: it must keep up for 20 s, because 1 attempt has doubled its wait",
  );
  sim.kill(preferred);
  sim.run(3000);
  expect(says()).toEndWith(`node ${preferred.id} is preferred, but is not connected`);
  bootReplaying(sim.cluster, preferred);
  sim.run(1000);
  expect(says()).toEndWith("is preferred, but is still replaying its log");
  const saysOfFollower = ({ id }) => saysOf(cluster.why(leader), `follower/${id}`);
  expect(saysOfFollower(preferred)).toEndWith("stores new entries, but is still replaying its log");
  expect(saysOfFollower(other)).toEndWith("is up to date");
});

test.each([
  [{ to: 3, cause: "priority", checks: 0 }, "because that node has a higher priority"],
  [{ to: 3, cause: "disk_hung", checks: 1 }, "because its disk hangs"],
  [{ to: 3, cause: "replaying", checks: 0 }, "because it is still replaying its log"],
  [{ to: 3, cause: "requested", checks: 0 }, "on request"],
])("names the cause of a transfer after %j", (lastTransfer, cause) => {
  const state = "leader.transferring";
  const { writes } = explain(evidence(leading([5, 5], { lastTransfer }), { state }));
  expect(writes.says).toEndWith(`, ${cause}: writes wait`);
});

test("explains a hung disk, and why its leader stays", () => {
  const hung = leading([5, 5], { isDiskHung: true });
  expect(saysOf(explain(evidence(hung, { state: "leader.serving" })), "disk")).toBe(
    `${DISK_HUNG}; it remains the leader because too few other voters respond and have free space`,
  );
});

test("the summary names a hung disk once", () => {
  const hung = leading([5, 5], { isDiskHung: true });
  const found = evidence({ ...hung, notReadyReason: DISK_HUNG }, { state: "leader.serving" });
  expect(explain(found).summary).toBe(`not ready: ${DISK_HUNG}`);
});
