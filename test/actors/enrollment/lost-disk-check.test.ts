import { expect, test } from "bun:test";
import { LostDiskCheck } from "../../../src/actors/enrollment/lost-disk-check";
import { initialConfiguration } from "../../../src/model/types";

const nodeAt = (peerAddress, diskId = null) =>
  initialConfiguration([{ id: 1, peerAddress, diskId }]);

/** Returns the peers that are reported after a hello of node 2, which then sends `reply`. */
function meet({ own = {}, reply = {}, clusterId = "old", isUnused = true }) {
  const founders = nodeAt("a:1");
  const identity = { nodeId: 1, clusterId: "new", diskId: "new", founders, foundingSeed: 2 ** 32 };
  const state = { kind: "member", founders, committed: nodeAt("a:1", "lost"), ...reply };
  const reported = [];
  const check = new LostDiskCheck({
    identity: { ...identity, ...own },
    inquire: (_to, _, done) => done(state),
    isUnused: () => isUnused,
    onLostDisk: (peer) => reported.push(peer),
    onRival: ({ name }) => reported.push(`rival ${name}`),
  });
  check.onHelloReceived({ clusterId, nodeId: 2, peerAddress: "b:1" });
  return reported;
}

test("reports a member of a cluster that this node has founded on another disk", () => {
  expect(meet({})).toEqual([2]);
});

test("a node that has had a write only reports that member as a rival", () => {
  expect(meet({ isUnused: false })).toEqual(["rival node-2"]);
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
