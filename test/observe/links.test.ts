/** Tests that links record when they open and close, but not their pings and retries. */
import { expect, test } from "bun:test";
import { PeerLinks } from "../../src/actors/links/peer-links";
import type { Refusal } from "../../src/model/messages";
import { nodeId, term } from "../../src/model/types";
import { Recorder } from "../../src/observe/recorder";
import { RecentTransitions } from "../../src/observe/transitions";
import { addressOf, Node, world } from "../actors/links/world";
import { helloOf } from "../codec/hello-fixture";

/** An observed node 1 that dials node 2, which the test can start. */
async function watched() {
  const shared = world();
  const { clock } = shared;
  const found = { snapshotIndex: 0, lastLogIndex: 0, entries: 0, lostUpTo: null };
  const recent = new RecentTransitions();
  const recorder = new Recorder({
    node: nodeId(1),
    recovery: { incarnation: 1, term: term(0), ...found, previousExit: null },
    recent,
    clock,
    onTransition: () => {},
  });
  const links = new PeerLinks({ ...shared, listen: addressOf(1), seed: 1, watch: recorder });
  await links.start({
    hello: () => helloOf(1),
    validateHello: () => null,
    onHandshake: () => {},
    onLost: () => {},
    onRefused: () => {},
    onMessage: () => {},
  });
  links.setPeers([{ id: nodeId(2), address: addressOf(2) }]);
  let reported = 1;
  /** Returns the transitions recorded since the last call. */
  const newTransitions = () => {
    const { items } = recent.read({ from: reported + 1, machine: null }, 100);
    reported = recent.lastSeq;
    return items.map(({ event, from, machine, reason, to }) =>
      [machine, from, event, to, reason].join(" | "),
    );
  };
  return { ...shared, links, newTransitions, recorder, peer: new Node(shared, 2, [1]) };
}

test("records an unreachable peer once, and again when it connects", async () => {
  const { clock, newTransitions, peer } = await watched();
  clock.advance(0);
  expect(newTransitions()).toEqual([
    "link/2 |  | started | connecting | connecting to node 2",
    "link/2 | connecting | stream.closed | backoff | no connection to node 2: connection refused",
  ]);
  clock.advance(600_000);
  expect(newTransitions()).toEqual([]);
  await peer.start();
  clock.advance(2_000);
  const greeted = "connected to node 2";
  expect(newTransitions().sort()).toEqual([
    "acceptance/2 |  | greeting.accepted | open | node 2 has connected to this node",
    `link/2 | backoff | greeting.accepted | open | ${greeted}`,
  ]);
});

test("records the loss of an open link, but not its pings", async () => {
  const { clock, network, newTransitions, peer } = await watched();
  await peer.start();
  clock.advance(2_000);
  newTransitions();
  clock.advance(600_000);
  expect(newTransitions()).toEqual([]);
  network.swallowsDials = true;
  void peer.links.stop();
  clock.advance(5_000);
  const none = "no connection to node 2: no connection within 4 s";
  expect(newTransitions().sort()).toEqual([
    expect.stringMatching(
      /^acceptance\/2 \| open \| stream.closed \| closed \| the connection from node 2 ended after/,
    ),
    `link/2 | backoff | after connectTimeout | backoff | ${none}`,
    "link/2 | open | stream.closed | backoff | no connection to node 2: closed by the peer",
  ]);
});

test("records a refused link once, with the side that refused", async () => {
  const { clock, newTransitions, peer } = await watched();
  const refusal: Refusal = { code: "foreign_cluster", detail: "not of this cluster" };
  peer.checkHello = () => refusal;
  await peer.start();
  clock.advance(600_000);
  const ours = newTransitions().filter((line) => line.startsWith("link/2"));
  const says = "node 2 refuses this node: not of this cluster";
  expect(ours.at(-1)).toBe(`link/2 | handshaking | greeting.refused | refused | ${says}`);
  expect(ours).toHaveLength(3);
});

test("stops tracking a link that is no longer dialled", async () => {
  const { clock, links, newTransitions, peer, recorder } = await watched();
  await peer.start();
  clock.advance(2_000);
  newTransitions();
  links.setPeers([]);
  clock.advance(2_000);
  expect(newTransitions()).toContain(
    "link/2 | open | stop.requested | stopping | this node is closing its connection to node 2",
  );
  expect(recorder.describe().map(({ machine }) => machine)).not.toContain("link/2");
});
