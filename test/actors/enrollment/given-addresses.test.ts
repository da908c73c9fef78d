/** Operator-supplied addresses, for when all members have moved at once. */
import { expect, test } from "bun:test";
import type { LinkStatus, Peer } from "../../../src/actors/links/transport";
import { Membership } from "../../../src/actors/members/membership";
import { Deadlines } from "../../../src/actors/runtime/deadlines";
import { configurationOf } from "../../../src/machines/raft/context";
import { type Address, nodeId } from "../../../src/model/types";
import { helloOf } from "../../codec/hello-fixture";
import { MachineDriver } from "../../machines/machine-driver";
import { hardState, logOf, votersUpTo } from "../../machines/raft/raft-fixtures";
import { FakeClock } from "../../support/fake-clock";

/** Node 1 of three, configured to find nodes 2 and 3 at `new:2` and `new:3`. */
function recordMoves() {
  const node = new MachineDriver({
    voters: votersUpTo(3),
    hardState: hardState(3),
    log: logOf(1, 3),
  });
  const clock = new FakeClock();
  let peers: readonly Peer[] = [];
  const open = new Set<number>();
  const membership = new Membership({
    id: nodeId(1),
    clock,
    deadlines: new Deadlines(clock),
    givenAddresses: new Map([1, 2, 3].map((id) => [nodeId(id), `new:${id}`])),
    transport: {
      setPeers: (next) => {
        peers = next;
      },
      disconnect: () => {},
      links: () =>
        peers.map(({ address, id: peer }): LinkStatus => {
          const state = open.has(peer) ? "open" : "backoff";
          const unsaid = { reason: null, aliveMs: null, apiAddress: null, refusal: null };
          return { peer, address, state, hasInbound: false, ...unsaid };
        }),
    },
    raft: { context: node.context, configuration: configurationOf(node.context) },
    onRemoved: expect.unreachable,
  });
  membership.onListening();
  const dialled = (): readonly Address[] => peers.map(({ address }) => address);
  return { dialled, membership, open };
}

test("a node uses operator-supplied addresses only until it knows a leader", () => {
  const { dialled, membership } = recordMoves();
  expect(dialled()).toEqual(["new:2", "new:3"]);
  membership.onRoleChanged({ leaderId: nodeId(2) });
  expect(dialled()).toEqual(["node-2:9080", "node-3:9080"]);
});

test("an operator-supplied address is kept if the member was reached there", () => {
  const { dialled, membership, open } = recordMoves();
  open.add(3);
  membership.onRoleChanged({ leaderId: nodeId(2) });
  membership.onRoleChanged({ leaderId: nodeId(2) });
  expect(dialled()).toEqual(["node-2:9080", "new:3"]);
});

test("an advertised address overrides an operator-supplied one", () => {
  const { dialled, membership } = recordMoves();
  membership.onPeerHello(helloOf(2, { peerAddress: "newer:2" }));
  expect(dialled()).toEqual(["newer:2", "new:3"]);
  membership.onRoleChanged({ leaderId: nodeId(2) });
  expect(dialled()).toEqual(["newer:2", "node-3:9080"]);
});
