/** Tests of `status`, `log`, `members`, `transfer` and `snapshot`. */
import { describe, expect, test } from "bun:test";
import { compacted } from "../../../src/model/errors";
import { bootReplaying } from "../../checker/environment/slow-apply";
import { inspect } from "../../support/inspect";
import { TestCli } from "./command-line";

/** Reports a fixed status, so that the table has every kind of cell and does not change. */
function cliWithStatus(leader = {}) {
  const cli = new TestCli();
  const common = { voter: true, version: null, snapshotIndex: null, installing: null };
  const own = { id: 1, apiAddress: "127.0.0.1:8081", peerAddress: "127.0.0.1:9081", healthy: true };
  const other = { id: 2, apiAddress: null, peerAddress: "127.0.0.1:9082", healthy: false };
  const known = { role: "Follower", term: 3, commitIndex: 9, appliedIndex: 8, lastLogIndex: 10 };
  const unknown = Object.fromEntries(Object.keys(known).map((name) => [name, null]));
  cli.node.alter("clusterStatus", {
    term: 3,
    leaderId: 2,
    quorum: { voters: 2, needed: 2, reachable: 1 },
    nodes: [
      { ...common, ...own, ...known, lastContactMs: 0 },
      { ...common, ...other, ...unknown, ...leader, lastContactMs: null },
    ],
  });
  return cli;
}

describe("status", () => {
  const table = [
    "Node 2 leads in term 3; 1 of 2 voters reachable, 2 needed; cluster c0ffee",
    "",
    "NODE  ROLE      TERM  LAST  COMMIT  APPLIED  SNAP  HEARD  ADDRESS",
    "   1  Follower     3    10       9        8     -    0ms  127.0.0.1:8081",
    "   2  unknown      -     -       -        -     -  never  peer 127.0.0.1:9082",
    "",
  ].join("\n");

  test("prints a summary and a table within 80 columns", async () => {
    const { code, out } = await cliWithStatus().run(["status"], { columns: 80 });
    expect(code).toBe(0);
    expect(out).toBe(table);
  });

  test("shows the priorities only if one is not the default", async () => {
    expect((await cliWithStatus({ leaderPriority: 50 }).run(["status"])).out).toBe(table);
    const cli = cliWithStatus({ leaderPriority: 80 });
    expect((await cli.run(["status"])).out).toMatch(/ROLE +PRIORITY .*\n.*\n +2 +unknown +80 /);
    expect((await cli.json(["status"])).out.nodes[1].leader_priority).toBe(80);
  });

  test("marks a hung disk of the responding node and of a peer", async () => {
    const cli = new TestCli({ nodes: 3, streams: true });
    const { cluster } = cli.node;
    for (const id of [1, 3]) {
      const { raft } = inspect(cluster.node(id));
      cluster.act(() => raft.step({ type: "disk.hung" }));
    }
    const { out } = await cli.run(["status"]);
    expect(out).toMatch(/1 +Follower \(disk hangs\).*\n +2 +Leader +1 .*\n +3 +Follower \(disk/);
  });

  test("names the leader", async () => {
    const { out } = await cliWithStatus({ name: "kv-1" }).run(["status"]);
    expect(out).toStartWith("Node kv-1 leads in term 3");
  });

  test("prints the same text with and without colour", async () => {
    const { out } = await cliWithStatus().run(["status"], { columns: 80, hasColour: true });
    expect(out).not.toBe(table);
    expect(Bun.stripANSI(out)).toBe(table);
  });

  test("lists the nodes that still need an upgrade, and mentions rollback", async () => {
    const cli = new TestCli({ nodes: 3, held: "leader" });
    inspect(cli.node.simulated).levels.heldBackBy = () => [2];
    expect((await cli.run(["status"])).out).toEndWith(
      "once these nodes are upgraded: 2.\nUntil then you can go back to the older version.\n",
    );
    expect((await cli.json(["status"])).out).toMatchObject({
      level: 0,
      level_held_back_by: [2],
    });
  });

  test("reports a missing leader first", async () => {
    const cli = new TestCli({ nodes: 3 });
    cli.node.isolate();
    expect((await cli.run(["status"])).out).toStartWith(`No leader in term ${cli.node.term}; `);
    expect((await cli.json(["status"])).out.leader).toBeNull();
  });

  test("--watch keeps polling through errors until it is interrupted", async () => {
    const cli = cliWithStatus();
    const aborter = new AbortController();
    const pausesMs: number[] = [];
    const endpoints = [1, 2, 3].map((at) => `http://127.0.0.1:808${at}`);
    const onPause = (delayMs: number) => {
      pausesMs.push(delayMs);
      for (const endpoint of endpoints) {
        cli.network.script(endpoint, pausesMs.length === 1 ? "refused" : "up");
      }
      if (pausesMs.length === 3) aborter.abort();
    };
    const run = { columns: 80, signal: aborter.signal, onPause };
    const { code, out } = await cli.run(["status", "--watch", "250ms"], run);
    expect(code).toBe(0);
    expect(pausesMs).toEqual([250, 250, 250]);
    const screens = out.split("\u001b[H").map((screen) => Bun.stripANSI(screen));
    expect(screens.slice(1).map((screen) => screen.split("\n")[0])).toEqual([
      table.split("\n")[0],
      expect.stringContaining("no node can be reached: http://127.0.0.1:8081 (connection refused)"),
      table.split("\n")[0],
    ]);
  });

  test("--watch writes no cursor codes to a pipe, and one JSON document per line", async () => {
    const cli = cliWithStatus();
    const watch = async (...args: string[]) => {
      const aborter = new AbortController();
      let pauses = 0;
      const onPause = () => {
        if (++pauses === 2) aborter.abort();
      };
      return cli.run(["status", "--watch", ...args], { signal: aborter.signal, onPause });
    };
    expect((await watch()).out).toBe(`${table}\n${table}\n`);
    const lines = (await watch("--json")).out.trimEnd().split("\n");
    expect(lines.map((line) => JSON.parse(line).cluster_id)).toEqual(["c0ffee", "c0ffee"]);
  });
});

describe("log", () => {
  const grown = async () => {
    const cli = new TestCli({ held: "all" });
    for (let at = 1; at < 30; at++) await cli.run(["set", `k${at}`, `${at}`]);
    return cli;
  };

  test("prints the last entries, or those from an index", async () => {
    const cli = await grown();
    const { out } = await cli.run(["log", "--limit", "2"]);
    expect(out).toBe(
      [
        "INDEX  TERM  COMMAND  VALUE",
        '   29     1  SET k28  "28"',
        '   30     1  SET k29  "29"',
        "",
      ].join("\n"),
    );
    const { items } = (await cli.json(["log"])).out;
    expect(items.length).toBe(20);
    expect(items[0].index).toBe(11);
    expect((await cli.run(["log", "--from", "1", "--limit", "1"])).out).toEndWith("CONFIG\n");
  });

  test("marks writes that had no effect or whose effect is unknown", async () => {
    const cli = new TestCli({ held: "all" });
    await cli.run(["set", "a", "1"]);
    await cli.run(["set", "a", "2", "--if-revision", "999"]);
    await cli.run(["delete", "b"]);
    const commands = async () => {
      const { out } = await cli.run(["log"]);
      return out
        .split("\n")
        .slice(2, -1)
        .map((line) => line.slice("INDEX  TERM  ".length));
    };
    expect(await commands()).toEqual([
      'SET a                     "1"',
      'SET a (condition failed)  "2"',
      "DELETE b (no such key)",
    ]);
    await cli.run(["snapshot"]);
    cli.network.restartBackend();
    expect((await commands()).at(0)).toStartWith("SET a (effect unknown) ");
  });

  test("skips compacted entries by default, and fails if they are requested", async () => {
    const cli = new TestCli();
    await cli.node.truncateLog();
    await cli.run(["set", "last", "1"]);
    const { items } = (await cli.json(["log"])).out;
    expect([items[0].index > 1, items.at(-1).command]).toEqual([true, "SET last"]);
    expect(await cli.json(["log", "--from", "1"])).toMatchObject({
      code: 1,
      err: { code: compacted("").code },
    });
  });
});

describe("members", () => {
  test("prints a table, with or without the list subcommand", async () => {
    const cli = new TestCli({ nodes: 3 });
    cli.node.cluster.node(3).kill();
    cli.network.restartBackend();
    const { out } = await cli.run(["members"], { columns: 80 });
    expect(out).toBe(
      [
        "As of entry 1",
        "",
        "NODE  STATE  HEALTH       LAST  PEER ADDRESS  API ADDRESS",
        "   1  voter  healthy         3  node-1:9080   node-1:8080",
        "   2  voter  leads           3  node-2:9080   node-2:8080",
        "   3  voter  unreachable     -  node-3:9080   -",
        "",
      ].join("\n"),
    );
    expect((await cli.run(["members", "list"], { columns: 80 })).out).toBe(out);
  });

  test("adds, promotes, moves and removes a member", async () => {
    const cli = new TestCli({ nodes: 3 });
    const { node } = cli;
    node.cluster.addNode().boot();
    const run = async (...args: string[]) => {
      node.run(3000);
      return (await cli.run(["members", ...args])).out;
    };
    expect(await run("add", "4", "node-4:9080", "--learner", "--wait")).toBe(
      "node 4 at node-4:9080: learner\n",
    );
    expect(await run("add", "5", "node-5:9080")).toBe("node 5 at node-5:9080: not connected yet\n");
    expect(await run("promote", "4")).toBe("node 4 at node-4:9080: voter\n");
    expect(await run("move", "4", "node-4:9099")).toBe("node 4 at node-4:9099: voter\n");
    expect(await run("remove", "5")).toBe("node 5 is removed\n");
    expect(await run("remove", "4", "--force")).toBe("node 4 is removed\n");
    expect(await run("list")).toEndWith("\nRemoved permanently: 4\n");
    expect((await cli.run(["members", "promote", "9"])).code).toBe(3);
    node.cluster.node(3).kill();
    node.run(3000);
    expect((await cli.json(["members", "remove", "1"])).err.code).toBe("membership_conflict");
    expect(await run("remove", "1", "--force")).toBe(
      "node 1 is removed; it takes effect once a quorum of the remaining nodes responds\n",
    );
  });

  test("warns if a moved node is unreachable at its new address", async () => {
    const cli = new TestCli({ nodes: 5 });
    const { cluster } = cli.node;
    cluster.network.place(1, "127.0.0.1:9991");
    cluster.node(3).kill();
    cli.node.run(3000);
    const move = async (id: string) => {
      const { code, err } = await cli.run(["members", "move", id, `127.0.0.1:999${id}`]);
      return [code, err];
    };
    expect(await move("1")).toEqual([0, ""]);
    expect(await move("3")).toEqual([
      0,
      expect.stringMatching(
        /^balsa: warning: node 3 cannot be reached at 127.0.0.1:9993: start it/,
      ),
    ]);
  });
});

test("transfer and snapshot print their results", async () => {
  const cli = new TestCli({ nodes: 3 });
  expect((await cli.run(["transfer"])).out).toMatch(/^node [13] leads\n$/);
  expect((await cli.run(["transfer", "3"])).out).toBe("node 3 leads\n");
  expect((await cli.json(["transfer", "2"])).out).toEqual({ leader_id: 2 });
  expect((await cli.run(["snapshot"])).out).toMatch(
    /^node 1 has a snapshot of \d+ bytes at entry \d+ of term \d+\n$/,
  );
});

test("transfer notes that leadership may return to a voter with a higher priority", async () => {
  const cli = new TestCli({ nodes: 3 });
  const nodes = [50, 80, 50].map((leaderPriority, at) => ({
    ...{ id: at + 1, leaderPriority, voter: true, healthy: true, role: null, version: null },
    ...{ apiAddress: null, peerAddress: `node-${at + 1}:9080`, lastContactMs: 0, term: null },
    ...{ commitIndex: null, appliedIndex: null, lastLogIndex: null, snapshotIndex: null },
  }));
  cli.node.alter("clusterStatus", { nodes });
  expect((await cli.run(["transfer", "3"])).out).toBe(
    "node 3 leads\nLeadership may return to node 2, which has a higher priority.\n",
  );
  expect((await cli.run(["transfer", "2"])).out).toBe("node 2 leads\n");
});

test("transfer to a node that is replaying explains why leadership moves on", async () => {
  const cli = new TestCli({ nodes: 3 });
  const { cluster } = cli.node;
  const restarted = cluster.node(3);
  await cli.run(["set", "key", "value"]);
  cluster.act(() => restarted.kill());
  const replay = bootReplaying(cluster, restarted);
  cluster.run(1000);
  expect((await cli.run(["status"])).out).toMatch(/ 3 +Follower \(replaying\)/);
  expect((await cli.run(["transfer", "3"])).out).toBe(
    "node 3 leads\nIt is still replaying its log, so leadership moves on to a ready voter.\n",
  );
  expect(cluster.runUntil(() => ![null, restarted].includes(cluster.leader()), 2000)).toBe(true);
  cluster.act(() => replay.end());
  cluster.run(1000);
  expect((await cli.run(["transfer", "3"])).out).toBe("node 3 leads\n");
});

test("transfer prints the name of a leader that was given by ID", async () => {
  const cli = new TestCli({ nodes: 3 });
  const nodes = ["a", "b", "c"].map((name, at) => ({
    ...{ id: at + 1, name, voter: true, healthy: true, role: null, version: null },
    ...{ apiAddress: null, peerAddress: `node-${at + 1}:9080`, lastContactMs: 0, term: null },
    ...{ commitIndex: null, appliedIndex: null, lastLogIndex: null, snapshotIndex: null },
  }));
  cli.node.alter("clusterStatus", { nodes });
  expect((await cli.run(["transfer", "3"])).out).toBe("node c leads\n");
});

test("a nested command has its own help", async () => {
  const { out } = await new TestCli().run(["help", "members", "add"]);
  expect(out).toStartWith("Usage: balsa members add");
});
