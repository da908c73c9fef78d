/** Tests of `inspect` and `why`. */
import { describe, expect, test } from "bun:test";
import type { Transition } from "../../../src/client";
import { formatTimeOfDay } from "../../../src/program/cli/commands/inspect";
import { type Behaviour, fakeResponse } from "../../client/fake-network";
import { streaming, transition, transitionEvent } from "../../client/scripted-stream";
import { TestCli } from "./command-line";

const [A, B, C] = [1, 2, 3].map((at) => `http://127.0.0.1:808${at}`) as [string, string, string];

/** Fakes a node with past transitions and a sequence of streams for later ones. */
function nodeWith(node: number, past: readonly Transition[], ...streams: Behaviour[]): Behaviour {
  const waiting = [...streams];
  const last_seq = past.at(-1)?.seq ?? 0;
  return (request) => {
    const { pathname, searchParams } = new URL(request.url);
    const json = { "content-type": "application/json", "x-balsa-node": `${node}` };
    if (pathname === "/v1/inspect") {
      const times = { monotonic_ms: 0, wall_ms: 0 };
      return fakeResponse(200, { node, ...times, first_seq: 1, last_seq, machines: [] }, json);
    }
    if (request.headers.get("accept") !== "text/event-stream") {
      const from = Number(searchParams.get("from"));
      const wanted = searchParams.get("machine");
      const limit = Number(searchParams.get("limit"));
      const items = past
        .filter(({ machine, seq }) => seq >= from && (wanted ?? machine) === machine)
        .slice(0, limit);
      const next_from = items.length === limit ? (items.at(-1)?.seq ?? 0) + 1 : last_seq + 1;
      return fakeResponse(200, { items, next_from, first_seq: 1, last_seq }, json);
    }
    const next = waiting.shift() ?? streaming(node, [], "is silent");
    if (typeof next !== "function") throw new Error("streams are scripted here");
    return next(request);
  };
}

/** Adds the cluster ID header to a fake node's responses. */
const inCluster =
  (cluster: string, behaviour: Behaviour): Behaviour =>
  async (request) => {
    if (typeof behaviour !== "function") throw new Error("only answers name a cluster");
    const response = await behaviour(request);
    response.headers.set("x-balsa-cluster", cluster);
    return response;
  };

describe("inspect", () => {
  const leads = { to: "leader.serving", reason: "won term 7 with 2 of 3 votes" };

  test.each([
    ["--xstate --once", "cannot be used with"],
    ["--xstate --xstate-url file:///inspector", "not an http or https URL"],
    ["--xstate-url http://127.0.0.1:1", "needs --xstate"],
  ])("rejects %s", async (flags, message) => {
    const { code, err } = await new TestCli().run(["inspect", ...flags.split(" ")]);
    expect(code).toBe(2);
    expect(err).toContain(message);
  });

  test("prints the past transitions of all nodes in time order, with reasons", async () => {
    const cli = new TestCli();
    cli.network.script(A, nodeWith(1, [transition(1, 5, 1_000), transition(1, 6, 3_000, leads)]));
    cli.network.script(B, nodeWith(2, [transition(2, 9, 2_000, { machine: "link/1", to: null })]));
    cli.network.script(C, "refused");
    const { code, err, out } = await cli.run(["inspect", "--once"]);
    expect(code).toBe(0);
    expect(out).toBe(
      [
        `${formatTimeOfDay(1_000)}  1  raft          preCandidate in term 7: ` +
          "had no contact with a leader for 612 ms",
        `${formatTimeOfDay(2_000)}  2  link/1        gone: had no contact with a leader for 612 ms`,
        `${formatTimeOfDay(3_000)}  1  raft          leader.serving in term 7: ` +
          "won term 7 with 2 of 3 votes",
        "",
      ].join("\n"),
    );
    expect(err).toBe(`balsa: no node can be reached: ${C} (connection refused)`);
  });

  test("rejects endpoints from two different clusters", async () => {
    const cli = new TestCli();
    cli.network.script(A, inCluster("one", nodeWith(1, [transition(1, 5, 1_000)])));
    cli.network.script(B, inCluster("other", nodeWith(2, [transition(2, 9, 2_000)])));
    cli.network.script(C, "refused");
    for (const option of ["--once", "--states"]) {
      expect(await cli.run(["inspect", option])).toMatchObject({
        code: 2,
        out: "",
        err: expect.stringContaining(
          `${A} belongs to cluster one, but ${B} belongs to cluster other`,
        ),
      });
    }
  });

  test("wraps reasons on a terminal, with the same text in colour", async () => {
    const cli = new TestCli();
    cli.network.script(A, nodeWith(1, [transition(1, 5, 1_000)]));
    for (const endpoint of [B, C]) cli.network.script(endpoint, "refused");
    const { out } = await cli.run(["inspect", "--once"], { columns: 69, hasColour: true });
    const lines = Bun.stripANSI(out).split("\n");
    expect(lines).toEqual([
      `${formatTimeOfDay(1_000)}  1  raft          preCandidate in term 7: had no contact`,
      `${" ".repeat(31)}with a leader for 612 ms`,
      "",
    ]);
    expect(out).not.toBe(Bun.stripANSI(out));
  });

  test("limits past transitions by --tail and by machine", async () => {
    const cli = new TestCli();
    for (const endpoint of [A, B, C]) {
      // A flapping link must not crowd out the requested machine.
      const past = Array.from({ length: 3_000 }, (_, at) =>
        transition(1, at + 1, at, at % 100 === 0 ? {} : { machine: "link/2" }),
      );
      cli.network.script(endpoint, nodeWith(1, past));
    }
    const { out } = await cli.run(["inspect", "raft", "--once", "--tail", "4", "--json"]);
    const seqs = out
      .trimEnd()
      .split("\n")
      .map((line) => JSON.parse(line).seq);
    expect(seqs).toEqual([2601, 2701, 2801, 2901].flatMap((seq) => [seq, seq, seq]));
    const all = await cli.run(["inspect", "--once", "--tail", "2", "--json"]);
    expect(all.out.match(/"seq":\d+/g)?.toSorted()).toEqual(
      [2999, 3000].flatMap((seq) => Array(3).fill(`"seq":${seq}`)),
    );
    // Without a filter, the tail is found without reading earlier transitions.
    expect(cli.network.requests.at(-1)).toContain("transitions?from=2999&");
  });

  test("follows new transitions across reconnections until Ctrl-C", async () => {
    const cli = new TestCli();
    const aborter = new AbortController();
    const first = streaming(1, [transitionEvent(transition(1, 6, 2_000))], "breaks");
    const second = streaming(1, [transitionEvent(transition(1, 7, 3_000, leads))], "is silent");
    cli.network.script(A, nodeWith(1, [transition(1, 5, 1_000)], first, second));
    const { code, err, out } = await cli.run(["inspect", "--endpoints", A], {
      signal: aborter.signal,
      onWrite: (text) => {
        if (text.includes("leader.serving")) aborter.abort();
      },
    });
    expect(code).toBe(0);
    expect(out.split("\n").map((line) => line.slice(0, 12))).toEqual(
      [1_000, 2_000, 3_000].map(formatTimeOfDay).concat(""),
    );
    expect(err).toBe(
      `balsa: ${A} is disconnected: the connection was lost\nbalsa: ${A} is connected (node 1)`,
    );
  });

  test("reports gaps caused by retention or by a restart", async () => {
    const gap = (from: number, first_seq: number) =>
      `event: gap\ndata: ${JSON.stringify({ from, first_seq })}\n\n`;
    const cli = new TestCli();
    const aborter = new AbortController();
    const events = [gap(8, 20), gap(100, 1), transitionEvent(transition(1, 1, 9_000))];
    const past = [transition(1, 5, 1_000)];
    cli.network.script(A, nodeWith(1, past, streaming(1, events, "is silent")));
    const { err } = await cli.run(["inspect", "--endpoints", A], {
      signal: aborter.signal,
      onWrite: (text) => {
        if (text.startsWith(formatTimeOfDay(9_000))) aborter.abort();
      },
    });
    expect(err.split("\n")).toEqual([
      `balsa: ${A} no longer has transitions 8 to 19`,
      `balsa: ${A} has restarted and no longer has transition 100`,
    ]);
  });

  test("--once fails if no node responds", async () => {
    const cli = new TestCli();
    for (const endpoint of [A, B, C]) cli.network.script(endpoint, "refused");
    expect((await cli.run(["inspect", "--once"])).code).toBe(1);
    expect((await cli.run(["inspect", "--states"])).code).toBe(1);
  });

  test("--states prints the machine states of every node that responds", async () => {
    const cli = new TestCli();
    cli.network.script(B, "refused");
    const { code, err, out } = await cli.run(["inspect", "--states"], { columns: 80 });
    expect(code).toBe(0);
    expect(err).toContain(B);
    const [heading, ...rows] = out.trimEnd().split("\n");
    expect(heading).toMatch(/^NODE {2}MACHINE +STATE +FOR {2}KNOWS$/);
    expect(rows.filter((row) => row.includes("  recovery  ")).length).toBe(2);
    expect(Math.max(...rows.map((row) => Bun.stringWidth(row)))).toBeLessThanOrEqual(80);
    const { nodes } = JSON.parse((await cli.run(["inspect", "--states", "--json"])).out);
    expect(nodes.length).toBe(2);
    expect(nodes[0].machines[0].machine).toBeString();
  });
});

describe("why", () => {
  test("prints the summary, the findings and the last election", async () => {
    const cli = new TestCli();
    const { code, out } = await cli.run(["why"], { columns: 80 });
    expect(code).toBe(0);
    const { facts, summary } = (await cli.json(["why"])).out;
    expect(out.replaceAll(/\n? +/g, " ")).toStartWith(`Node 1: ${summary}`);
    for (const { about, says } of facts) {
      expect(out).toContain(about);
      expect(out.replaceAll(/\n? +/g, " ")).toContain(says);
    }
    const widths = out.split("\n").map((line) => Bun.stringWidth(line));
    expect(Math.max(...widths)).toBeLessThanOrEqual(80);
  });
});
