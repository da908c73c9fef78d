import { describe, expect, test } from "bun:test";
import type { Hello, Refusal } from "../../../src/model/messages";
import { clusterId, diskId, incarnation, startId } from "../../../src/model/types";
import { helloOf } from "../../codec/hello-fixture";
import { Node, pair, world } from "./world";

describe("handshakes", () => {
  const foreign =
    (mine: Hello) =>
    (hello: Hello): Refusal | null =>
      hello.clusterId === mine.clusterId
        ? null
        : {
            code: "foreign_cluster",
            detail: `foreign cluster ${hello.clusterId}, this is ${mine.clusterId}`,
          };

  test("a foreign cluster is refused with the reason at both ends", async () => {
    const shared = world();
    const one = new Node(shared, 1, [2]);
    const two = new Node(shared, 2, [1]);
    two.hello = helloOf(2, { clusterId: clusterId("feed") });
    one.checkHello = foreign(one.hello);
    two.checkHello = foreign(two.hello);
    await one.start();
    await two.start();
    shared.clock.advance(100);
    expect(one.eventLog).toContain("refused by 2: foreign_cluster");
    expect(two.eventLog).toContain("refused by 1: foreign_cluster");
    expect(one.eventLog).toContain("fault: refused: foreign cluster feed, this is c0ffee");
    expect(one.link(2)).toMatchObject({
      state: "backoff",
      reason: "foreign cluster c0ffee, this is feed",
      refusal: { code: "foreign_cluster" },
    });
    expect([...one.eventLog, ...two.eventLog].filter((line) => line.startsWith("met"))).toEqual([]);
  });

  test("a refused handshake is retried after a long delay", async () => {
    const shared = world();
    const one = new Node(shared, 1, [2]);
    const two = new Node(shared, 2, []);
    two.checkHello = () => ({ code: "removed", detail: "not yet" });
    await one.start();
    await two.start();
    shared.clock.advance(2_000);
    expect(one.eventLog).toEqual(["refused by 2: removed"]);
    two.checkHello = () => null;
    shared.clock.advance(5_000);
    expect(one.link(2)).toMatchObject({ state: "open", reason: null, refusal: null });
  });

  test("the connecting side also validates the hello and reports its own refusal", async () => {
    const shared = world();
    const one = new Node(shared, 1, [2]);
    one.checkHello = () => ({ code: "wiped", detail: "node 2 has lost its disk" });
    const two = new Node(shared, 2, []);
    await one.start();
    await two.start();
    shared.clock.advance(100);
    expect(one.eventLog).toEqual(["fault: refused: node 2 has lost its disk"]);
    expect(one.link(2)).toMatchObject({ state: "backoff", refusal: { code: "wiped" } });
  });

  test("a different node at the peer's address is refused", async () => {
    const shared = world();
    const one = new Node(shared, 1, [2]);
    const two = new Node(shared, 2, []);
    two.hello = helloOf(3);
    await one.start();
    await two.start();
    shared.clock.advance(100);
    expect(one.link(2)).toMatchObject({
      refusal: { code: "wrong_target", detail: "at node-2:9080 is node 3, not node 2" },
      isOwnRefusal: true,
    });
  });

  test("a restarted peer's new link replaces its old one", async () => {
    const { clock, network, one, two } = await pair();
    const again = new Node({ clock, network }, 3, [2]);
    again.hello = helloOf(1, { incarnation: incarnation(2) });
    await again.start();
    clock.settle();
    expect(two.eventLog).toContain("met 1.2");
    expect(one.eventLog).toEqual(["lost 2: connection reset"]);
    // Reported once, although the old link closes afterwards.
    expect(two.unheard).toEqual([1]);
    again.send(2, "new");
    clock.advance(5_000);
    expect(two.received).toEqual(["1: new"]);
    // The old process keeps reconnecting and is refused with a reason.
    expect(one.link(2)).toMatchObject({
      refusal: {
        code: "old_incarnation",
        detail:
          "node 1 was already seen at start 2, but reports start 1: its data directory was " +
          "copied or rolled back",
      },
    });
  });

  test("a duplicate process is refused", async () => {
    const { clock, network, one } = await pair();
    const copy = new Node({ clock, network }, 3, [2]);
    copy.hello = helloOf(1, { startId: startId(2) });
    await copy.start();
    clock.settle();
    expect(copy.link(2)).toMatchObject({ refusal: { code: "old_incarnation" } });
    expect(one.link(2)?.state).toBe("open");
  });

  test("incarnations of different disks are not compared", async () => {
    const { clock, network, two } = await pair();
    two.hello = helloOf(2);
    const old = new Node({ clock, network }, 3, [2]);
    old.hello = helloOf(1, { incarnation: incarnation(7) });
    await old.start();
    clock.settle();
    const fresh = new Node({ clock, network }, 4, [2]);
    fresh.hello = helloOf(1, { diskId: diskId("new"), incarnation: incarnation(1) });
    await fresh.start();
    clock.settle();
    expect(fresh.link(2)?.state).toBe("open");
  });

  test("a new hello is built for each connection", async () => {
    const { clock, network, one, two } = await pair();
    one.hello = helloOf(1, { incarnation: incarnation(5) });
    for (const line of network.lines) line.breakOff("connection reset");
    clock.advance(500);
    expect(two.eventLog).toContain("met 1.5");
  });
});
