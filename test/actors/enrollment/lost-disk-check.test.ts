import { expect, test } from "bun:test";
import { LostDiskCheck } from "../../../src/actors/enrollment/lost-disk-check";
import { initialConfiguration } from "../../../src/model/types";

const nodeAt = (peerAddress, diskId = null) =>
  initialConfiguration([{ id: 1, peerAddress, diskId }]);

/** Returns the peers that are reported after a hello of node 2, which then sends `reply`. */
function meet({ own = {}, reply = {}, clusterId = "old" }) {
  const founders = nodeAt("a:1");
  const identity = { nodeId: 1, clusterId: "new", diskId: "new", founders, foundingSeed: 2 ** 32 };
  const state = { kind: "member", founders, committed: nodeAt("a:1", "lost"), ...reply };
  const reported = [];
  const options = { identity: { ...identity, ...own }, inquire: (_to, _, done) => done(state) };
  const check = new LostDiskCheck(options, (peer) => reported.push(peer));
  check.onHelloReceived({ clusterId, nodeId: 2, peerAddress: "b:1" });
  return reported;
}

test("reports a member of a cluster that this node has founded on another disk", () => {
  expect(meet({})).toEqual([2]);
});

test.each([
  ["a member of its own cluster", { clusterId: "new" }],
  ["a cluster with another founder", { reply: { founders: nodeAt("c:1") } }],
  ["a cluster that has removed it", { reply: { committed: initialConfiguration([]) } }],
  ["a peer that does not respond", { reply: { kind: "failed" } }],
  ["the old cluster after a restore", { own: { foundingSeed: undefined } }],
])("ignores %s", (_, scene) => {
  expect(meet(scene)).toEqual([]);
});
