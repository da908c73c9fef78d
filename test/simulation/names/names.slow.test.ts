/** The life cycle of a cluster whose nodes have only `--name` and `--peers`. */
import { describe, expect, test } from "bun:test";
import { ABSENCE_MS } from "../../../src/actors/enrollment/roster";
import { majority } from "../../../src/machines/raft/context";
import { membersOf } from "../../../src/model/types";
import { ClientNetwork } from "../../../src/simulation/clients/client-network";
import { runUntilSettled } from "../../../src/simulation/cluster/run-async";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { playFounding } from "../../checker/founding";
import { inspect } from "../../support/inspect";
import { founded, type NamedStage, unfounded } from "./stage";

const SEEDS = ["1", "2"];
const FOUNDING_SEEDS = Array.from({ length: 40 }, (_, position) => `${position + 1}`);

const idOf = ({ running }: SimulatedNode) => Number(running?.identity.nodeId);
const names = ({ configuration }: NamedStage) =>
  configuration &&
  membersOf(configuration)
    .map(({ name }) => name)
    .sort()
    .join("");

describe("founding", () => {
  test.each(FOUNDING_SEEDS)("gives one cluster despite random faults (seed %s)", (seed) => {
    expect(() => playFounding(seed)).not.toThrow();
  });

  test("waits for every peer, and says which one is silent", () => {
    const { a, b, c, stage, three } = unfounded("1");
    stage.start([a, b], three);
    stage.run(20_000);
    expect([a.running, b.running]).toEqual([null, null]);
    expect(stage.hasLogged(a, `c at ${c.address}: connection refused`)).toBe(true);
    stage.start([c], three);
    stage.settle(three);
  });

  test("refuses peers with another list", () => {
    const { a, b, c, stage, three } = unfounded("1");
    stage.start([a, b]);
    stage.settle([a, b]);
    const other = unfounded("1");
    other.stage.start([other.a, other.b], other.three);
    other.stage.start([other.c], [other.b, other.c]);
    other.stage.run(10_000);
    expect(other.stage.configuration).toBeNull();
    expect(other.stage.hasLogged(other.a, "c has other --peers")).toBe(true);
    stage.start([c], three);
    stage.settle(three);
  });

  test.each([2, 3, 5])("starts again if only the first of %d founders keeps its disk", (size) => {
    const { stage, five } = unfounded("1");
    const founders = five.slice(0, size);
    stage.start(founders);
    stage.cluster.runUntil(() => founders.some(({ running }) => running), 5_000);
    for (const node of founders) if (node.running === null) node.wipe();
    stage.start(founders);
    stage.settle(founders);
    expect(founders.some((node) => stage.hasLogged(node, "most founders lost their disks"))).toBe(
      true,
    );
  });

  test("a founder that has started over does not return to its first cluster", () => {
    const { stage, three } = unfounded("1");
    stage.start(three);
    stage.until(() => three.some(({ running }) => running));
    const [first] = three.filter(({ running }) => running);
    for (const node of three) if (node !== first) stage.wipe(node);
    stage.start(three);
    stage.until(() => three.some((node) => node !== first && node.running));
    expect(first.running).toBeNull();
    stage.losePower(first);
    stage.start(three);
    stage.settle(three);
  });

  test("a client that reached an abandoned cluster works with the next one", async () => {
    const { a, b, stage } = unfounded("1");
    stage.start([a, b]);
    stage.until(() => a.running !== null || b.running !== null);
    const [first, second] = a.running ? [a, b] : [b, a];
    stage.wipe(second);
    const network = new ClientNetwork(stage.cluster, { onInternalError: console.error });
    const client = network.addHost("app").createClient({ timeoutMs: 20_000 });
    const written = client.set("greeting", "hello");
    stage.run(1_000);
    stage.start([second], [a, b]);
    expect(await runUntilSettled(stage.cluster, written)).toHaveProperty("revision");
    expect(stage.hasLogged(first, "most founders lost their disks")).toBe(true);
    network.close();
  });

  test("replaces a founder that is wiped before the first election", () => {
    const { c, stage, three } = unfounded("1");
    stage.start(three);
    stage.cluster.runUntil(() => three.every(({ running }) => running), 5_000);
    c.wipe();
    stage.start([c], three);
    stage.settle(three);
    expect(idOf(c)).toBe(4);
  });
});

describe("joining and replacing", () => {
  test("widening one node to three gives one cluster, even while the first is down", () => {
    const { a, b, c, stage, three } = founded("1", 1);
    a.kill();
    stage.start([b, c], three);
    stage.run(10_000);
    stage.start([a], three);
    stage.settle(three);
  });

  test("a wiped node votes again within 5 s under a new ID", () => {
    const { stage, three } = founded("1");
    for (const [at, node] of three.entries()) {
      node.wipe();
      stage.start([node], three);
      stage.demand("it votes again", () => stage.isVoter(node), 5_000);
      expect(idOf(node)).toBe(4 + at);
      expect(stage.hasLogged(node, "refuses this node")).toBe(false);
      stage.settle(three);
    }
  });

  test("a wiped node waits for a majority, and says so", () => {
    const { b, c, stage, three } = founded("1");
    b.kill();
    c.wipe();
    stage.start([c], three);
    stage.run(20_000);
    expect(c.running).toBeNull();
    expect(stage.hasLogged(c, "a majority of its voters must agree")).toBe(true);
    stage.start([b], three);
    stage.settle(three);
  });

  test("a wiped node of two waits, because the other one alone is no majority", () => {
    const { a, b, stage } = founded("1", 2);
    b.wipe();
    stage.run(3_000);
    stage.start([b], [a, b]);
    stage.run(20_000);
    expect(b.running).toBeNull();
    expect(stage.hasLogged(b, "balsa recover")).toBe(true);
  });

  test("a node that dies after its enrollment has committed enrolls again", () => {
    const { c, stage, three } = founded("1");
    c.wipe();
    stage.start([c], three);
    stage.cluster.runUntil(() => stage.configuration?.learners.length === 1, 10_000);
    c.wipe();
    stage.start([c], three);
    stage.settle(three);
    expect(idOf(c)).toBe(5);
  });

  test("a second process with a member's name waits", () => {
    const { a, b, c, stage, three } = founded("1");
    const [twin, stranger] = [stage.named("c"), stage.named("c")];
    stage.start([twin], [a, b, twin]);
    stage.start([stranger], three);
    stage.run(20_000);
    expect(stage.hasLogged(twin, "node 3 has the name c, and it is still reachable")).toBe(true);
    expect(stage.hasLogged(stranger, "another process answers at")).toBe(true);
    expect([twin.running, stranger.running, idOf(c)]).toEqual([null, null, 3]);
  });

  test("a replaced machine that returns does not displace its successor", () => {
    const { a, b, c, stage, three } = founded("1");
    c.kill();
    const successor = stage.named("c");
    const listed = [a, b, successor];
    stage.start([successor], listed);
    stage.settle(listed);
    stage.start([c], three);
    stage.run(3_000);
    successor.kill();
    stage.run(5_000);
    stage.start([successor], listed);
    stage.settle(listed);
    expect([c.running, idOf(successor)]).toEqual([null, 4]);
    expect(stage.hasLogged(c, `node 4 at ${successor.address} has replaced this node`)).toBe(true);
  });

  test("a node whose old disk returns replaces the member that ran in its place", () => {
    const { a, b, c, stage, three } = founded("1");
    const { address } = c;
    c.kill();
    stage.cluster.rehouse(c, "unused:9080");
    const substitute = stage.named("c");
    stage.cluster.rehouse(substitute, address);
    stage.start([substitute], [a, b, substitute]);
    stage.settle([a, b, substitute]);
    substitute.kill();
    stage.cluster.rehouse(substitute, "gone:9080");
    stage.cluster.rehouse(c, address);
    stage.start([c], three);
    stage.settle(three);
  });

  test("nodes find each other after all addresses have changed", () => {
    const { stage, three } = founded("1");
    for (const node of three) node.kill();
    for (const node of three) stage.cluster.rehouse(node, `new-${node.address}`);
    stage.start(three);
    stage.settle(three);
    stage.run(2_000);
    const addresses = stage.configuration?.voters.map(({ peerAddress }) => peerAddress);
    expect(addresses).toEqual(three.map(({ address }) => address));
  });
});

/** Fails the run if the running nodes are ever fewer than a majority of the newest voters. */
function watchMajority(stage: NamedStage): void {
  const onEvent = () => {
    const voters = stage.configuration?.voters ?? [];
    const up = voters.filter(({ id }) => stage.nodes.some((node) => idOf(node) === id));
    if (up.length < majority(voters.length))
      stage.cluster.violate("a majority runs", `${up.length} do`);
  };
  stage.cluster.observe({ onEvent });
}

describe("scaling", () => {
  test.each(SEEDS)("5 → 3 → 5 keeps the majority when three stop at once (seed %s)", (seed) => {
    const { a, b, c, stage, d, e, five, three } = founded(seed, 5);
    watchMajority(stage);
    for (const node of [e, d]) stage[seed === "2" ? "kill" : "terminate"](node);
    for (const node of [c, b, a]) {
      stage.terminate(node);
      stage.demand("it stops", () => !node.isUp);
      stage.run(3_000);
      stage.start([node], three);
      stage.demand("it is ready", () => inspect(node)?.raft.hasLeader === true);
    }
    stage.settle(three);
    stage.start([d, e], five);
    stage.settle(five);
    expect([idOf(d), idOf(e)].sort()).toEqual([6, 7]);
    expect(d.disk.has("removed-identity.balsa")).toBe(true);
  });

  test("a node that stops just after a replacement waits for its promotion", () => {
    const { b, c, stage, three } = founded("1");
    c.wipe();
    stage.start([c], three);
    stage.demand("it is ready", () => inspect(c)?.raft.hasLeader === true);
    stage.run(50);
    watchMajority(stage);
    stage.terminate(b);
    stage.demand("it stops", () => !b.isUp);
    expect(stage.isVoter(c)).toBe(true);
  });

  test("stopping all five nodes at once demotes none", () => {
    const { stage, five } = founded("1", 5);
    for (const node of five) stage.terminate(node);
    stage.demand("all stop", () => five.every(({ isUp }) => !isUp), 4_500);
    expect(five.some((node) => stage.hasLogged(node, "no longer votes"))).toBe(false);
  });

  test("a member stays while it runs or while one running member lists it", () => {
    const { stage, d, e, five } = founded("1");
    stage.start([d, e], five);
    stage.settle(five);
    e.kill();
    stage.run(2 * ABSENCE_MS);
    expect(names(stage)).toBe("abcde");
    expect(stage.configuration?.voters).toHaveLength(5);
    d.kill();
    stage.run(2 * ABSENCE_MS);
    expect(names(stage)).toBe("abc");
  });

  test.each(["paused", "isolated", "isolated as a learner"])(
    "a running node that was removed while it was %s rejoins",
    (fault) => {
      const { stage, d, three } = founded("1");
      const four = [...three, d];
      stage.start([d], four);
      stage.demand("it is ready", () => inspect(d)?.raft.hasLeader === true);
      if (fault !== "isolated as a learner") stage.settle(four);
      if (fault === "paused") stage.pause(d);
      else stage.partition(three, [d]);
      stage.cluster.clock.schedule(2 * ABSENCE_MS, () => d.resume());
      stage.demand("it is removed", () => names(stage) === "abc");
      stage.heal();
      stage.settle(four);
    },
  );

  test("a removed node rejoins after all members that it knew were replaced", () => {
    const { stage, d, three } = founded("1");
    const four = [...three, d];
    stage.start([d], four);
    stage.settle(four);
    d.kill();
    for (const node of three) {
      stage.settle(three);
      node.wipe();
      stage.start([node], three);
    }
    stage.start([d], four);
    stage.settle(four);
  });

  test("a removed node keeps the only copy of the data, and founds nothing over it", () => {
    const { a, b, c, stage, d, three } = founded("1");
    const four = [...three, d];
    stage.start([d], four);
    stage.settle(four);
    d.kill();
    stage.settle(three);
    stage.start([d], four);
    stage.cluster.runUntil(() => stage.hasLogged(d, "it was removed"), 5_000);
    for (const node of [a, b, c]) node.wipe();
    stage.start(three, four);
    stage.run(20_000);
    expect(four.map(({ running }) => running)).toEqual([null, null, null, null]);
    expect(d.disk.has("identity.balsa")).toBe(true);
    expect(stage.hasLogged(a, "d has data of cluster")).toBe(true);
  });

  test("a removed node returns although it loses power while it sets its data aside", () => {
    const { stage, d, three } = founded("1");
    const four = [...three, d];
    stage.start([d], four);
    for (let operations = 2; operations < 30; operations += 5) {
      stage.settle(four);
      d.kill();
      stage.settle(three);
      stage.start([d], four);
      stage.cluster.runUntil(() => d.running !== null, 5_000);
      stage.cluster.runUntil(() => d.running === null, 5_000);
      let left = operations;
      d.diskFault = () => (--left === 0 ? { kind: "crash" } : null);
      stage.demand("it crashes", () => !d.isUp);
      stage.start([d], four);
    }
    stage.settle(four);
  });
});
