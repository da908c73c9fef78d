/** Tests fault injection in a simulated cluster and the nodes' reactions. */

import { describe, expect, test } from "bun:test";
import type { CommandResult } from "../../../src/model/command";
import { StartupError } from "../../../src/model/errors";
import { nodeId } from "../../../src/model/types";
import { SimulatedCluster } from "../../../src/simulation/cluster/cluster";
import { trusted } from "../../../src/simulation/cluster/pending-request";
import { toCommand, type WriteCall } from "../../../src/simulation/cluster/write-call";
import type { SimulatedNode } from "../../../src/simulation/node/node";
import { inspect } from "../../support/inspect";

function started(nodes = 3, seed = "kit"): SimulatedCluster {
  const cluster = new SimulatedCluster({ seed, nodes });
  cluster.boot();
  expect(cluster.runUntil(() => cluster.leader() !== null, 2000)).toBe(true);
  cluster.run(200);
  return cluster;
}

const leaderOf = (cluster: SimulatedCluster): SimulatedNode => {
  const leader = cluster.leader();
  if (!leader) throw new Error("nobody leads");
  return leader;
};

const setTo = (key: string, text: string): WriteCall => ({
  op: "set",
  key,
  value: { kind: "text", text },
  condition: null,
  idempotencyKey: null,
});

/** Sets a key on a node and lets time pass until it is answered. */
function set(cluster: SimulatedCluster, node: SimulatedNode, key: string, text: string) {
  const ends: unknown[] = [];
  cluster.act(() =>
    node.ask<CommandResult | Error>(
      (end) => ends.push(end),
      (actor, answer) =>
        inspect(actor).proposals.propose(toCommand(setTo(key, text)), trusted(2000), answer),
    ),
  );
  cluster.runUntil(() => ends.length > 0, 5000);
  return ends[0];
}

const textAt = (node: SimulatedNode, key: string) => {
  const value = node.running?.projection.get(key)?.value;
  return value?.kind === "text" ? value.text : null;
};

describe("a simulated cluster", () => {
  for (const nodes of [1, 2, 3, 5, 7]) {
    test(`of ${nodes} nodes elects a leader, accepts writes on every node and converges`, () => {
      const cluster = started(nodes);
      for (const node of cluster.nodes) {
        expect(set(cluster, node, `key-${node.id}`, "v")).toMatchObject({ kind: "set" });
      }
      cluster.run(500);
      const states = cluster.nodes.map(({ running }) => running?.projection.stateHash);
      expect(new Set(states).size).toBe(1);
    });
  }

  test("limits the number of nodes", () => {
    expect(() => new SimulatedCluster({ seed: 1, nodes: 0 })).toThrow();
    expect(() => new SimulatedCluster({ seed: 1, nodes: 8 })).toThrow();
  });

  test("survives a leader crash, and the old leader catches up", () => {
    const cluster = started();
    const first = leaderOf(cluster);
    set(cluster, first, "a", "1");
    cluster.act(() => first.losePower());
    expect(cluster.runUntil(() => cluster.leader() !== null, 5000)).toBe(true);
    expect(set(cluster, leaderOf(cluster), "b", "2")).toMatchObject({ kind: "set" });
    cluster.act(() => first.boot());
    expect(cluster.runUntil(() => textAt(first, "b") === "2", 5000)).toBe(true);
    expect(textAt(first, "a")).toBe("1");
  });

  test("keeps acknowledged writes when all nodes lose power", () => {
    const cluster = started();
    set(cluster, leaderOf(cluster), "a", "1");
    cluster.act(() => {
      for (const node of cluster.nodes) node.losePower();
    });
    cluster.boot();
    expect(cluster.runUntil(() => cluster.nodes.every((n) => textAt(n, "a") === "1"), 5000)).toBe(
      true,
    );
  });

  test("deposes a partitioned leader and never acknowledges its write", () => {
    const cluster = started();
    const old = leaderOf(cluster);
    const others = cluster.nodes.filter((node) => node !== old).map(({ id }) => id);
    cluster.act(() => cluster.network.partition([[old.id], others]));
    const end = set(cluster, old, "a", "lost");
    expect(end).toMatchObject({ facts: { outcome: "unknown" } });
    cluster.run(1000);
    expect(leaderOf(cluster)).not.toBe(old);
    expect(inspect(old)?.raft.role).not.toBe("Leader");
    cluster.act(() => cluster.network.heal());
    expect(set(cluster, old, "a", "kept")).toMatchObject({ kind: "set" });
  });

  test("turns a paused leader into a follower when it resumes", () => {
    const cluster = started();
    const old = leaderOf(cluster);
    cluster.act(() => old.pause());
    cluster.run(2000);
    expect(leaderOf(cluster)).not.toBe(old);
    cluster.act(() => old.resume());
    cluster.run(1000);
    expect(inspect(old)?.raft.role).toBe("Follower");
  });

  test("rejects a wiped node, which logs the reason", () => {
    const cluster = started();
    const victim = cluster.node(nodeId(1));
    cluster.run(1000);
    cluster.act(() => victim.wipe());
    cluster.act(() => victim.boot());
    cluster.run(2000);
    const reason = victim.end?.kind === "stopped" ? victim.end.reason : null;
    expect(reason).toBeInstanceOf(StartupError);
    expect(reason).toMatchObject({ code: "wiped" });
  });

  test("fails requests to a node that is down or dies before responding", () => {
    const cluster = started();
    const node = cluster.node(nodeId(2));
    const ends: unknown[] = [];
    const request = () =>
      node.ask(
        (end) => ends.push(end),
        () => {},
      );
    cluster.act(request);
    cluster.act(() => node.kill());
    cluster.act(request);
    cluster.run(1);
    expect(ends).toEqual(["refused", "lost"]);
  });

  test("stops on an invariant violation even if the error is caught", () => {
    const cluster = started();
    cluster.observe({ onSent: () => cluster.violate("silence", "somebody spoke") });
    expect(() => cluster.run(1000)).toThrow("silence: somebody spoke");
  });
});
