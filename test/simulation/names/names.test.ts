/** The life cycle of a cluster whose nodes have only `--name` and `--peers`. */
import { describe, expect, test } from "bun:test";
import { ABSENCE_MS } from "../../../src/actors/enrollment/roster";
import { majority } from "../../../src/machines/raft/context";
import { membersOf } from "../../../src/model/types";
import { founded, type NamedCluster, unfounded } from "./named-cluster";
import type { NamedNode } from "./named-node";
import { runRandomLife } from "./random-run";

/** `NAMES_SEEDS=500 bun test test/simulation/names` searches longer. */
const SEEDS = Array.from({ length: Number(process.env.NAMES_SEEDS ?? 2) }, (_, at) => `${at + 1}`);

const startAll = (nodes: readonly NamedNode[], listed = nodes) => {
  for (const node of nodes) node.start(listed);
};
const idOf = ({ running }: NamedNode) => Number(running?.identity.nodeId);
const hasLogged = ({ log }: NamedNode, text: string) => log.some((line) => line.includes(text));
const names = ({ configuration }: NamedCluster) =>
  configuration &&
  membersOf(configuration)
    .map(({ name }) => name)
    .sort()
    .join("");

describe("founding", () => {
  test("waits for every peer, and says which one is silent", () => {
    const { a, b, c, cluster, three } = unfounded("1");
    startAll([a, b], three);
    cluster.run(20_000);
    expect([a.running, b.running]).toEqual([null, null]);
    expect(hasLogged(a, `c at ${c.address}: connection refused`)).toBe(true);
    c.start(three);
    cluster.settle(three);
  });

  test("refuses peers with another list", () => {
    const { a, b, c, cluster, three } = unfounded("1");
    startAll([a, b]);
    cluster.settle([a, b]);
    const other = unfounded("1");
    startAll([other.a, other.b], other.three);
    other.c.start([other.b, other.c]);
    other.cluster.run(10_000);
    expect(other.cluster.clusterId).toBeNull();
    expect(hasLogged(other.a, "c has other --peers")).toBe(true);
    c.start(three);
    cluster.settle(three);
  });

  test.each([2, 3, 5])("starts again if only the first of %d founders keeps its disk", (size) => {
    const { cluster, five } = unfounded("1");
    const founders = five.slice(0, size);
    startAll(founders);
    cluster.run(5_000, () => founders.some(({ running }) => running));
    for (const node of founders) if (node.running === null) node.wipe();
    startAll(founders);
    cluster.settle(founders);
    expect(founders.some((node) => hasLogged(node, "most founders lost their disks"))).toBe(true);
  });

  test("replaces a founder that is wiped before the first election", () => {
    const { c, cluster, three } = unfounded("1");
    startAll(three);
    cluster.run(5_000, () => three.every(({ running }) => running));
    c.wipe();
    c.start(three);
    cluster.settle(three);
    expect(idOf(c)).toBe(4);
  });
});

describe("joining and replacing", () => {
  test("widening one node to three gives one cluster, even while the first is down", () => {
    const { a, b, c, cluster, three } = founded("1", 1);
    a.kill();
    startAll([b, c], three);
    cluster.run(10_000);
    a.start(three);
    cluster.settle(three);
  });

  test("a wiped node votes again within 5 s under a new ID", () => {
    const { cluster, three } = founded("1");
    for (const [at, node] of three.entries()) {
      node.wipe();
      node.start(three);
      cluster.demand("it votes again", () => cluster.isVoter(node), 5_000);
      expect(idOf(node)).toBe(4 + at);
      expect(hasLogged(node, "refuses this node")).toBe(false);
      cluster.settle(three);
    }
  });

  test("a wiped node waits for a majority, and says so", () => {
    const { b, c, cluster, three } = founded("1");
    b.kill();
    c.wipe();
    c.start(three);
    cluster.run(20_000);
    expect(c.running).toBeNull();
    expect(hasLogged(c, "a majority of its voters must agree")).toBe(true);
    b.start(three);
    cluster.settle(three);
  });

  test("a wiped node of two waits, because the other one alone is no majority", () => {
    const { a, b, cluster } = founded("1", 2);
    b.wipe();
    cluster.run(3_000);
    b.start([a, b]);
    cluster.run(20_000);
    expect(b.running).toBeNull();
    expect(hasLogged(b, "balsa recover")).toBe(true);
  });

  test("a node that dies after its enrollment has committed enrolls again", () => {
    const { c, cluster, three } = founded("1");
    c.wipe();
    c.start(three);
    cluster.run(10_000, () => cluster.configuration?.learners.length === 1);
    c.wipe();
    c.start(three);
    cluster.settle(three);
    expect(idOf(c)).toBe(5);
  });

  test("a second process with a member's name waits", () => {
    const { a, b, c, cluster, three } = founded("1");
    const [twin, stranger] = [cluster.add("c"), cluster.add("c")];
    twin.start([a, b, twin]);
    stranger.start(three);
    cluster.run(20_000);
    expect(hasLogged(twin, "node 3 has the name c, and it is still reachable")).toBe(true);
    expect(hasLogged(stranger, "another process answers at")).toBe(true);
    expect([twin.running, stranger.running, idOf(c)]).toEqual([null, null, 3]);
  });

  test("a replaced machine that returns does not displace its successor", () => {
    const { a, b, c, cluster, three } = founded("1");
    c.kill();
    const successor = cluster.add("c");
    const listed = [a, b, successor];
    successor.start(listed);
    cluster.settle(listed);
    c.start(three);
    cluster.run(3_000);
    successor.kill();
    cluster.run(5_000);
    successor.start(listed);
    cluster.settle(listed);
    expect([c.running, idOf(successor)]).toEqual([null, 4]);
    expect(hasLogged(c, `node 4 at ${successor.address} has replaced this node`)).toBe(true);
  });

  test("a node whose old disk returns replaces the member that ran in its place", () => {
    const { a, b, c, cluster, three } = founded("1");
    const { address } = c;
    c.kill();
    c.moveTo("unused:9080");
    const substitute = cluster.add("c");
    substitute.moveTo(address);
    substitute.start([a, b, substitute]);
    cluster.settle([a, b, substitute]);
    substitute.kill();
    substitute.moveTo("gone:9080");
    c.moveTo(address);
    c.start(three);
    cluster.settle(three);
  });

  test("nodes find each other after all addresses have changed", () => {
    const { cluster, three } = founded("1");
    for (const node of three) node.kill();
    for (const node of three) node.moveTo(`new-${node.address}`);
    startAll(three);
    cluster.settle(three);
    cluster.run(2_000);
    const addresses = cluster.configuration?.voters.map(({ peerAddress }) => peerAddress);
    expect(addresses).toEqual(three.map(({ address }) => address));
  });
});

/** Fails the run if the running nodes are ever fewer than a majority of the newest voters. */
function watchMajority(cluster: NamedCluster): void {
  let newest = cluster.configuration;
  cluster.onEvent = () => {
    newest = cluster.configuration ?? newest;
    const voters = newest?.voters ?? [];
    const up = voters.filter(({ id }) => cluster.nodes.some((node) => idOf(node) === id));
    if (up.length < majority(voters.length)) cluster.violate("a majority runs", `${up.length} do`);
  };
}

describe("scaling", () => {
  test.each(SEEDS)("5 → 3 → 5 keeps the majority when three stop at once (seed %s)", (seed) => {
    const { a, b, c, cluster, d, e, five, three } = founded(seed, 5);
    watchMajority(cluster);
    for (const node of [e, d]) node[seed === "2" ? "kill" : "terminate"]();
    for (const node of [c, b, a]) {
      node.terminate();
      cluster.demand("it stops", () => !node.isUp);
      cluster.run(3_000);
      node.start(three);
      cluster.demand("it is ready", () => node.running?.actor.raft.hasLeader === true);
    }
    cluster.settle(three);
    startAll([d, e], five);
    cluster.settle(five);
    expect([idOf(d), idOf(e)].sort()).toEqual([6, 7]);
    expect(d.disk.has("removed-identity.balsa")).toBe(true);
  });

  test("a node that stops just after a replacement waits for its promotion", () => {
    const { b, c, cluster, three } = founded("1");
    c.wipe();
    c.start(three);
    cluster.demand("it is ready", () => c.running?.actor.raft.hasLeader === true);
    cluster.run(50);
    watchMajority(cluster);
    b.terminate();
    cluster.demand("it stops", () => !b.isUp);
    expect(cluster.isVoter(c)).toBe(true);
  });

  test("stopping all five nodes at once demotes none", () => {
    const { cluster, five } = founded("1", 5);
    for (const node of five) node.terminate();
    cluster.demand("all stop", () => five.every(({ isUp }) => !isUp), 4_500);
    expect(five.some((node) => hasLogged(node, "no longer votes"))).toBe(false);
  });

  test("a member stays while it runs or while one running member lists it", () => {
    const { cluster, d, e, five } = founded("1");
    startAll([d, e], five);
    cluster.settle(five);
    e.kill();
    cluster.run(2 * ABSENCE_MS);
    expect(names(cluster)).toBe("abcde");
    expect(cluster.configuration?.voters).toHaveLength(5);
    d.kill();
    cluster.run(2 * ABSENCE_MS);
    expect(names(cluster)).toBe("abc");
  });

  test.each(["paused", "isolated", "isolated as a learner"])(
    "a running node that was removed while it was %s rejoins",
    (fault) => {
      const { cluster, d, three } = founded("1");
      const four = [...three, d];
      d.start(four);
      cluster.demand("it is ready", () => d.running?.actor.raft.hasLeader === true);
      if (fault !== "isolated as a learner") cluster.settle(four);
      if (fault === "paused") d.pause(2 * ABSENCE_MS);
      else cluster.network.partition([three.map(({ host }) => host), [d.host]]);
      cluster.demand("it is removed", () => names(cluster) === "abc");
      cluster.network.heal();
      cluster.settle(four);
    },
  );

  test("a removed node rejoins after all members that it knew were replaced", () => {
    const { cluster, d, three } = founded("1");
    const four = [...three, d];
    d.start(four);
    cluster.settle(four);
    d.kill();
    for (const node of three) {
      cluster.settle(three);
      node.wipe();
      node.start(three);
    }
    d.start(four);
    cluster.settle(four);
  });

  test("a removed node keeps the only copy of the data, and founds nothing over it", () => {
    const { a, b, c, cluster, d, three } = founded("1");
    const four = [...three, d];
    d.start(four);
    cluster.settle(four);
    d.kill();
    cluster.settle(three);
    d.start(four);
    cluster.run(5_000, () => hasLogged(d, "it was removed"));
    for (const node of [a, b, c]) node.wipe();
    startAll(three, four);
    cluster.run(20_000);
    expect(four.map(({ running }) => running)).toEqual([null, null, null, null]);
    expect(d.disk.has("identity.balsa")).toBe(true);
    expect(hasLogged(a, "d has data of cluster")).toBe(true);
  });

  test("a removed node returns although it loses power while it sets its data aside", () => {
    const { cluster, d, three } = founded("1");
    const four = [...three, d];
    d.start(four);
    for (let operations = 2; operations < 30; operations += 5) {
      cluster.settle(four);
      d.kill();
      cluster.settle(three);
      d.start(four);
      cluster.run(5_000, () => d.running !== null);
      cluster.run(5_000, () => d.running === null);
      d.operationsUntilCrash = operations;
      cluster.demand("it crashes", () => !d.isUp);
      d.start(four);
    }
    cluster.settle(four);
  });
});

test.each(SEEDS)("a random life keeps one cluster and all its writes (seed %s)", (seed) => {
  expect(runRandomLife(seed).acknowledged).not.toBeEmpty();
});
