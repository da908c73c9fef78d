/** `setPeers` is called whenever the configuration or an address changes. */
import { describe, expect, test } from "bun:test";
import type { StreamHandlers } from "../../../src/actors/links/stream";
import type { Refusal } from "../../../src/model/messages";
import { helloOf } from "../../codec/hello-fixture";
import type { LineBehaviour, MemoryNetwork } from "./memory-network";
import { addressOf, Node, pair, world } from "./world";

const elsewhere = addressOf(7);
const narrow: LineBehaviour = { capacity: 10, pieceMax: 10 };
const deaf: StreamHandlers = { onOpen() {}, onData() {}, onDrain() {}, onClose() {} };

/** Node 2 at its new address. It accepts connections and opens none. */
async function movedTwo(shared: ReturnType<typeof world>): Promise<Node> {
  const two = new Node(shared, 7, []);
  two.hello = helloOf(2);
  await two.start();
  return two;
}

/** Makes node 2 accept connections without completing the handshake. */
const silenceTwo = (network: MemoryNetwork) => network.listen(addressOf(2), () => deaf);

describe("a transport", () => {
  test("connects to no peer before setPeers", async () => {
    const shared = world();
    const one = new Node(shared, 1, []);
    expect(() => one.dials(2)).toThrow("a transport dials only once it has started");
    await one.start();
    shared.clock.advance(10_000);
    expect(shared.network.dials).toEqual([]);
    expect(one.send(2, "nobody")).toBe(false);
  });

  test("connects to no peer if it failed to listen", async () => {
    const shared = world();
    shared.network.listen = () => {
      throw new Error("the port is in use");
    };
    const one = new Node(shared, 1, []);
    await expect(one.start()).rejects.toThrow("the port is in use");
    one.dials(2);
    shared.clock.advance(10_000);
    expect(shared.network.dials).toEqual([]);
  });

  test("connects to an added peer without affecting the others", async () => {
    const { clock, network, one, two } = await pair();
    const three = new Node({ clock, network }, 3, []);
    await three.start();
    const before = network.dials.length;
    one.dials(2, 3);
    clock.settle();
    expect(network.dials.slice(before)).toEqual([addressOf(3)]);
    expect([one.eventLog, two.eventLog]).toEqual([["met 3.1"], []]);
    expect([one.send(2, "old"), one.send(3, "new")]).toEqual([true, true]);
    clock.settle();
    expect([two.received, three.received]).toEqual([["1: old"], ["1: new"]]);
  });

  test("does not reconnect when the same peers are set twice", async () => {
    const { clock, network, one, two } = await pair();
    const before = network.dials.length;
    one.dials(2);
    clock.advance(10_000);
    expect(network.dials.length).toBe(before);
    expect([...one.eventLog, ...two.eventLog]).toEqual([]);
    expect(() => one.dials(2, 2)).toThrow("a peer is dialled at one address");
  });

  test("connects to no peer after it stops", async () => {
    const { clock, network, one } = await pair();
    const before = network.dials.length;
    const done = one.links.stop();
    one.dials(2, 3);
    clock.settle();
    await done;
    expect(network.dials.length).toBe(before);
    expect(one.eventLog).toEqual(["lost 2: this node is stopping"]);
  });
});

describe("a peer removed with setPeers", () => {
  test("is reported lost once and receives only the messages already queued", async () => {
    const { clock, one, two } = await pair();
    expect(one.send(2, "farewell")).toBe(true);
    one.dials();
    expect(one.eventLog).toEqual(["lost 2: the peer was removed"]);
    expect(one.send(2, "too late")).toBe(false);
    expect(one.links.links()).toEqual([]);
    clock.advance(60_000);
    expect(two.received).toEqual(["1: farewell"]);
    expect(one.eventLog).toEqual(["lost 2: the peer was removed"]);
    expect(two.unheard).toEqual([1]);
  });

  test("can still send on its own link", async () => {
    const { clock, one, two } = await pair();
    one.dials();
    clock.advance(60_000);
    expect(two.link(1)?.state).toBe("open");
    expect(two.send(1, "still here")).toBe(true);
    clock.settle();
    expect(one.received).toEqual(["2: still here"]);
    expect([one.unheard, two.eventLog]).toEqual([[], []]);
    // The peer can also reconnect, which does not cause an outbound connection.
    one.links.disconnect(one.hello.nodeId, "nobody");
    one.links.disconnect(two.hello.nodeId, "a test");
    clock.advance(1_000);
    expect(one.eventLog.slice(1)).toEqual(["fault: a test", "met 2.1"]);
    expect(one.links.links()).toEqual([]);
  });

  test("is dropped immediately if its link was not open", async () => {
    const shared = world();
    const one = new Node(shared, 1, [2, 3]);
    const refusal: Refusal = { code: "foreign_cluster", detail: "who are you" };
    const three = new Node(shared, 3, []);
    three.checkHello = () => refusal;
    await three.start();
    await one.start();
    shared.clock.advance(10);
    expect(one.link(2)).toMatchObject({ state: "backoff", reason: "connection refused" });
    expect(one.link(3)).toMatchObject({ state: "backoff", refusal });
    one.dials();
    expect(shared.clock.pending).toBe(0);
    const before = shared.network.dials.length;
    // Neither a timer nor an inbound connection restores the peer.
    const two = new Node(shared, 2, [1]);
    await two.start();
    shared.clock.advance(10_000);
    expect(shared.network.dials.slice(before)).toEqual([addressOf(1)]);
    expect(one.eventLog).toEqual(["refused by 3: foreign_cluster", "met 2.1"]);
  });

  test("is dropped during a connection attempt or a handshake", async () => {
    const shared = world();
    shared.network.swallowsDials = true;
    const one = new Node(shared, 1, [2]);
    await one.start();
    shared.clock.advance(10);
    expect(one.link(2)?.state).toBe("connecting");
    one.dials();
    shared.network.swallowsDials = false;
    silenceTwo(shared.network);
    one.dials(2);
    shared.clock.advance(10);
    expect(one.link(2)?.state).toBe("handshaking");
    one.dials();
    shared.clock.advance(60_000);
    expect([one.eventLog, one.links.links()]).toEqual([[], []]);
    expect(shared.clock.pending).toBe(0);
  });

  test("can be removed from within the handshake callback", async () => {
    const shared = world();
    const one = new Node(shared, 1, []);
    const two = new Node(shared, 2, []);
    await one.start();
    await two.start();
    one.onMet = () => one.dials();
    one.dials(2);
    shared.clock.advance(60_000);
    expect(one.eventLog).toEqual(["met 2.1", "lost 2: the peer was removed"]);
    expect(one.send(2, "too late")).toBe(false);
  });
});

describe("a peer at another address", () => {
  for (const state of ["connecting", "handshaking", "open", "backoff"] as const) {
    test(`is dialled there at once, though its old link is ${state}`, async () => {
      const shared = world();
      const { clock, network } = shared;
      const old = new Node(shared, 2, []);
      if (state === "open") await old.start();
      if (state === "handshaking") silenceTwo(network);
      network.swallowsDials = state === "connecting";
      const one = new Node(shared, 1, [2]);
      await one.start();
      clock.advance(10);
      expect(one.link(2)?.state).toBe(state);
      one.eventLog.length = 0;
      network.swallowsDials = false;
      const two = await movedTwo(shared);
      const before = network.dials.length;
      one.dialsAt(2, elsewhere);
      clock.settle();
      const lost = state === "open" ? [`lost 2: the peer moved to ${elsewhere}`] : [];
      expect(one.eventLog).toEqual([...lost, "met 2.1"]);
      expect(one.link(2)).toMatchObject({ state: "open", address: elsewhere });
      expect(one.send(2, "there you are")).toBe(true);
      clock.advance(60_000);
      expect(two.received).toEqual(["1: there you are"]);
      expect(old.received).toEqual([]);
      expect(one.eventLog).toHaveLength(lost.length + 1);
      // The old address gets no further connections.
      expect(network.dials.slice(before)).toEqual([elsewhere]);
    });
  }
});

describe("a peer added again while its old link is closing", () => {
  /** Node 1 cannot flush its queue, so its old link stays open for the full timeout. */
  async function stuck() {
    const meeting = await pair();
    const { clock, network, one } = meeting;
    const line = network.lines.find(({ dialler }) => dialler.remote === addressOf(2));
    if (line === undefined) throw new Error("node 1 has dialled node 2");
    Object.assign(line, { mute: true, behaviour: narrow });
    expect(one.send(2, "this does not get through")).toBe(true);
    one.dials();
    clock.settle();
    return meeting;
  }

  test("gets a new link without the old link's queued messages", async () => {
    const { clock, one, two } = await stuck();
    one.dials(2);
    clock.settle();
    expect(one.link(2)?.state).toBe("open");
    expect(one.send(2, "new")).toBe(true);
    clock.advance(60_000);
    expect(two.received).toEqual(["1: new"]);
  });

  test("is not reported lost when the old link closes", async () => {
    const { clock, network, one } = await stuck();
    network.lines.length = 0;
    one.dials(2);
    clock.advance(2_000);
    const [link] = network.lines;
    expect(one.eventLog).toEqual(["lost 2: the peer was removed", "met 2.1"]);
    expect(one.link(2)?.state).toBe("open");
    link?.breakOff("connection reset");
    clock.settle();
    expect(one.eventLog).toEqual([
      "lost 2: the peer was removed",
      "met 2.1",
      "lost 2: connection reset",
    ]);
  });

  test("can be added from within onLost", async () => {
    const { clock, one } = await pair();
    one.onLost = () => one.dials(2);
    one.dials(3);
    clock.settle();
    // Only the last `setPeers` call applies.
    expect(one.links.links()).toMatchObject([{ peer: 2, state: "open" }]);
  });

  test("delays the transport's stop until both links are closed", async () => {
    const { clock, one, two } = await stuck();
    const others = two.links.stop();
    let isStopped = false;
    const done = one.links.stop().then(() => {
      isStopped = true;
    });
    clock.advance(999);
    await Promise.resolve();
    expect(isStopped).toBe(false);
    clock.advance(1);
    await Promise.all([done, others]);
    expect(clock.pending).toBe(0);
  });
});

describe("a node that is no longer accepted", () => {
  const removed: Refusal = { code: "removed", detail: "node 1 was removed from the cluster" };

  test("receives the refusal before the connection closes, even on a slow link", async () => {
    const shared = world();
    shared.network.behaviour = { capacity: 3, pieceMax: 2 };
    const one = new Node(shared, 1, [2]);
    const two = new Node(shared, 2, []);
    two.checkHello = () => removed;
    await two.start();
    await one.start();
    shared.clock.advance(100);
    expect(one.eventLog).toEqual(["refused by 2: removed"]);
    expect(one.link(2)).toMatchObject({ reason: removed.detail, refusal: removed });
    expect(one.link(2)).toMatchObject({ isOwnRefusal: false });
  });

  test("is refused on its next handshake after a disconnect", async () => {
    const { clock, one, two } = await pair();
    two.checkHello = () => removed;
    one.dials(2);
    two.dials();
    two.links.disconnect(one.hello.nodeId, removed.detail);
    clock.advance(200);
    expect(two.unheard).toEqual([1]);
    expect(one.eventLog).toEqual(["lost 2: connection reset", "refused by 2: removed"]);
    expect(one.send(2, "but")).toBe(false);
  });
});
