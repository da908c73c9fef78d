/** Tests of `report`, against scripted nodes and data directories. */
import { afterAll, describe, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { Transition } from "../../../src/client";
import { finalId, provisionalId, recoveredId } from "../../../src/model/cluster-id";
import { clusterId, initialConfiguration } from "../../../src/model/types";
import { encodeTransition, SEGMENT_HEAD } from "../../../src/observe/journal-files";
import { REQUEST_TIMEOUT_MS_DEFAULT } from "../../../src/program/cli/commands/report";
import { SimulatedDisk } from "../../../src/simulation/disk/disk";
import { IDENTITY_FILE, writeIdentity } from "../../../src/store/directory/identity";
import { WINDOW_MS_DEFAULT } from "../../../src/ui/report/collect/collect";
import { type Behaviour, fakeResponse, problem } from "../../client/fake-network";
import { transition } from "../../client/scripted-stream";
import { parseReport } from "../../ui/report/report-file";
import { TestCli } from "./command-line";

const NOW_MS = Date.parse("2026-03-01T14:00Z");
const folder = mkdtempSync(join(tmpdir(), "balsa-report-"));
afterAll(() => rmSync(folder, { recursive: true }));

const addressOf = (id: number) => `127.0.0.1:808${id}`;
const urlOf = (id: number) => `http://${addressOf(id)}`;

interface Script {
  readonly aheadMs?: number;
  readonly cluster?: string;
  readonly transitions?: readonly Transition[];
  readonly why?: object;
}

/** One of three members, of a release without the routes for load and settings. */
function scriptedNode(cli: TestCli, node: number, script: Script = {}): Behaviour {
  const { aheadMs = 0, cluster = "c0ffee" } = script;
  const wall_ms = NOW_MS + aheadMs;
  const past = script.transitions ?? [transition(node, 1, wall_ms - 5_000)];
  const headers = { "content-type": "application/json" };
  return async (request) => {
    const { pathname, searchParams } = new URL(request.url);
    const respond = (body: object) => fakeResponse(200, body, headers);
    const range = { first_seq: 1, last_seq: past.length };
    const real = async () => (await cli.network.backend.send("GET", pathname)).json();
    if (pathname === "/v1/why" && script.why) return respond({ ...(await real()), ...script.why });
    switch (pathname) {
      case "/v1/inspect":
        return respond({ node, wall_ms, monotonic_ms: wall_ms, ...range, machines: [] });
      case "/v1/inspect/transitions": {
        const from = Number(searchParams.get("from") ?? 1);
        const items = past.slice(from - 1).slice(0, Number(searchParams.get("limit")));
        return respond({ items, next_from: from + items.length, ...range });
      }
      case "/cluster/status": {
        const status = await real();
        const nodes = [1, 2, 3].map((id) => ({ ...status.nodes[0], id, address: addressOf(id) }));
        return respond({ ...status, cluster_id: cluster, nodes });
      }
      case "/v1/cluster/members": {
        const list = await real();
        return respond({ ...list, members: [1, 2, 3].map((id) => ({ ...list.members[0], id })) });
      }
      default:
        return fakeResponse(404, problem(404, "not_found"));
    }
  };
}

function cluster(...nodes: readonly (Script | "refused" | "frozen")[]): TestCli {
  const cli = new TestCli();
  for (const [at, node] of nodes.entries()) {
    const behaviour = typeof node === "string" ? node : scriptedNode(cli, at + 1, node);
    cli.network.script(urlOf(at + 1), behaviour);
  }
  return cli;
}

let files = 0;

async function report(cli: TestCli, ...options: string[]) {
  const file = join(folder, `${++files}.html`);
  const result = await cli.run(["report", file, ...options], { wallMs: () => NOW_MS });
  const html = readFileSync(file, "utf8");
  return { ...result, ...parseReport(html), file, html };
}

/** Writes a data directory whose journal has these segments. */
function directory(...segments: readonly (readonly (Transition | string)[])[]): string {
  const path = join(folder, `data-${++files}`);
  mkdirSync(path);
  const encode = (one: Transition | string) =>
    typeof one === "string"
      ? Buffer.from(one)
      : encodeTransition({ ...one, wallMs: one.wall_ms, monotonicMs: one.monotonic_ms });
  for (const [at, records] of segments.entries()) {
    const bytes = Buffer.concat([SEGMENT_HEAD, ...records.map(encode)]);
    writeFileSync(join(path, `journal-${at + 9}`), bytes);
  }
  return path;
}

describe("running nodes", () => {
  test("finds every member from one, and puts their records on one clock", async () => {
    const many = Array.from({ length: 2_500 }, (_, at) => transition(1, at + 1, NOW_MS - 5_000));
    const cli = cluster({ transitions: many }, { aheadMs: 90_000 }, { aheadMs: -7_000 });
    const { code, data, out } = await report(cli, "--endpoints", addressOf(2));
    expect(code).toBe(0);
    expect(data.nodes.map(({ clock }) => clock?.offset_ms)).toEqual([0, 90_000, -7_000]);
    expect(data.nodes.map(({ transitions }) => transitions.length)).toEqual([2_500, 1, 1]);
    for (const { transitions } of data.nodes) expect(transitions[0]?.wall_ms).toBe(NOW_MS - 5_000);
    expect([data.from_ms, data.to_ms]).toEqual([NOW_MS - WINDOW_MS_DEFAULT, NOW_MS]);
    expect(out).toContain("Missing from node 2: load: the node's version does not record this");
  });

  test("lists the nodes that do not respond, and waits for them only once", async () => {
    const cli = cluster("frozen", {}, "refused");
    const { code, data, out } = await report(cli);
    expect([code, data.failed_sources]).toEqual([0, []]);
    expect(data.nodes.map(({ responded }) => responded)).toEqual([false, true, false]);
    expect(out).toMatch(/^No response from node 1: .*\n(.*\n)*No response from node 3: /m);
    expect(cli.network.now).toBeLessThan(2 * REQUEST_TIMEOUT_MS_DEFAULT);
  });

  test("reads the journals after it has waited for a silent node", async () => {
    const transitions = [transition(2, 1, NOW_MS - 5_000)];
    const cli = cluster("frozen", { transitions }, {});
    void cli.network
      .passes(REQUEST_TIMEOUT_MS_DEFAULT / 2)
      .then(() => transitions.push(transition(2, 2, NOW_MS)));
    expect((await report(cli)).data.nodes[1]?.transitions).toHaveLength(2);
  });

  test("takes no records from another cluster", async () => {
    const { data } = await report(cluster({}, { cluster: "other" }, {}));
    const failure = "it belongs to another cluster, other";
    expect(data.nodes[1]).toMatchObject({ responded: false, failure, transitions: [] });
  });

  test("reads each node at its own address if the endpoint is a load balancer", async () => {
    const cli = cluster({}, { aheadMs: 90_000 }, {});
    cli.network.script(urlOf(9), scriptedNode(cli, 1), scriptedNode(cli, 2));
    const { data } = await report(cli, "--endpoints", addressOf(9));
    expect(data.nodes.map(({ transitions }) => transitions[0]?.node)).toEqual([1, 2, 3]);
    expect(data.failed_sources[0]?.reason).toStartWith("several nodes respond");
  });

  test("lists the endpoints and fails if there are no records at all", async () => {
    const { code, data } = await report(cluster("refused", "refused", "refused"));
    expect([code, data.nodes]).toEqual([1, []]);
    expect(data.failed_sources.map(({ source }) => source)).toEqual([1, 2, 3].map(urlOf));
  });

  test("advises --timeout only if no node supplies records in time", async () => {
    const advice = /^No node supplied its records within 3 s\. .* --timeout/m;
    expect((await report(cluster("frozen", "refused", "frozen"))).err).toMatch(advice);
    expect((await report(cluster("frozen", {}, "frozen"))).err).not.toMatch(advice);
    expect((await report(cluster("refused", "refused", "refused"))).err).not.toMatch(advice);
  });

  test("advises --timeout if a node responds, but its journal does not arrive", async () => {
    const cli = cluster({}, "refused", "refused");
    const respond = scriptedNode(cli, 1) as (request: Request) => Promise<Response>;
    const hang = ({ signal }: Request) =>
      new Promise<Response>((_, reject) =>
        signal.addEventListener("abort", () => reject(signal.reason)),
      );
    cli.network.script(urlOf(1), (request) =>
      (request.url.includes("/transitions") ? hang : respond)(request),
    );
    expect((await report(cli)).err).toContain("a longer --timeout");
  });

  test("writes nothing for an account without the right to inspect", async () => {
    const cli = new TestCli();
    cli.network.script(urlOf(1), () => fakeResponse(403, problem(403, "forbidden")));
    const file = join(folder, "forbidden.html");
    const { code } = await cli.run(["report", file, "--endpoints", addressOf(1)]);
    expect([code, await Bun.file(file).exists()]).toEqual([1, false]);
  });
});

describe("data directories", () => {
  const DAY_MS = 86_400_000;
  const old = (seq: number, more = {}) => transition(1, seq, NOW_MS - DAY_MS + seq, more);

  test("reads around damage, changes nothing, and ends with the last record", async () => {
    const path = directory([old(1), old(2), "damage", old(3)], [old(4, { machine: "link/2" })]);
    const cli = new TestCli();
    const { code, data, out } = await report(cli, "--offline", "--data", path);
    expect([code, cli.network.requests]).toEqual([0, []]);
    expect(readdirSync(path).sort()).toEqual(["journal-10", "journal-9"]);
    expect(data.nodes).toMatchObject([{ id: 1, clock: null, directories: [path] }, { id: 2 }]);
    expect(data.nodes[0]?.transitions.map(({ seq }) => seq)).toEqual([1, 2, 3, 4]);
    expect(data.to_ms).toBe(old(4).wall_ms);
    expect(out).toContain("journal-9 is damaged from byte");
  });

  test("joins the node's own records with those of a copy and of an old disk", async () => {
    const recent = [1, 2].map((seq) => transition(1, seq, NOW_MS - 100 + seq));
    const paths = [directory(recent.slice(0, 1)), directory([old(1), old(2)])];
    const cli = cluster({ transitions: recent }, {}, {});
    const { data } = await report(cli, ...paths.flatMap((path) => ["--data", path]));
    expect(data.nodes[0]?.transitions).toEqual([old(1), old(2), ...recent]);
  });

  const [FOUNDED, OTHER] = ["a", "b"].map((digit) => clusterId(digit.repeat(32)));
  const RECOVERED = recoveredId(FOUNDED, "1".repeat(12));
  const RESTORING = provisionalId(FOUNDED);

  function directoryOf(id: string): string {
    const [path, disk] = [directory([old(1)]), new SimulatedDisk()];
    const identity = { nodeId: 1, clusterId: id, diskId: "d", founders: initialConfiguration([]) };
    const rest = { restoredFrom: null, listen: null, configured: null };
    writeIdentity(disk.mount({ setTimeout }), { ...identity, ...rest });
    writeFileSync(join(path, IDENTITY_FILE), disk.file(IDENTITY_FILE).read(0, Infinity));
    return path;
  }

  test.each([
    ["accepts a directory from before a recovery", RECOVERED, FOUNDED, 0],
    ["accepts a restored directory", finalId(RESTORING, "1".repeat(16)), RESTORING, 0],
    ["rejects the directory of an unrelated cluster", RECOVERED, OTHER, 1],
    ["rejects a directory that a recovery has split off", FOUNDED, RECOVERED, 1],
  ])("%s", async (_, id, stored, rejected) => {
    const running = cluster({ cluster: id }, { cluster: id }, { cluster: id });
    const { data } = await report(running, "--data", directoryOf(stored));
    expect(data.failed_sources).toHaveLength(rejected);
  });

  test("says which directory it could not check for its cluster", async () => {
    const [copy, whole] = [directory([old(1)]), directoryOf(FOUNDED)];
    const { out } = await report(new TestCli(), "--offline", "--data", copy, "--data", whole);
    expect(out).toContain(`${copy} has no readable identity.balsa`);
    expect(out).not.toContain(`${whole} has no`);
  });

  test("reads the directories of a recovered cluster offline, in any order", async () => {
    const paths = [FOUNDED, RECOVERED, OTHER].map(directoryOf);
    const options = paths.flatMap((path) => ["--data", path]);
    const { data } = await report(new TestCli(), "--offline", ...options);
    expect(data.cluster_id).toBe(RECOVERED);
    expect(data.failed_sources).toMatchObject([{ source: paths[2] }]);
  });

  test("removes the keys that a diagnosis names, whatever its wording", async () => {
    const memory_holders = 'mostly "MARKER/"';
    const why = { node: 1, memory_holders, summary: `the quota is full: ${memory_holders}` };
    const { data, html } = await report(cluster({ why }, {}, {}));
    expect(data.nodes[0]?.why?.summary).toStartWith("the quota is full: balsa usage");
    expect(html).not.toContain("MARKER");
  });

  test("keeps text as text, and removes keys and credentials", async () => {
    const markup = "</script><!--<script>\u001b[2J";
    const quota = 'full; keys hold 1.5 MiB (1 MiB under "a\\") MARKER/"); balsa usage shows more';
    const reasons = [markup, quota, "cannot reach https://ann:SECRET@example.com/b"];
    const path = directory(reasons.map((reason, at) => old(at + 1, { reason })));
    const hostile = join(folder, markup);
    mkdirSync(hostile, { recursive: true });
    const options = ["--offline", "--data", path, "--data", hostile];
    const { data, html, out } = await report(new TestCli(), ...options);
    expect(data.nodes[0]?.transitions.map(({ reason }) => reason)).toEqual([
      markup,
      "full; keys hold 1.5 MiB; balsa usage shows more",
      "cannot reach https://example.com/b",
    ]);
    expect(data.failed_sources).toEqual([{ source: hostile, reason: "it has no journal" }]);
    expect(html.match(/<\/script|<!--|MARKER|SECRET/g)).toEqual(Array(3).fill("</script"));
    expect(out).not.toContain("\u001b");
    const withKeys = await report(new TestCli(), ...options, "--keys");
    expect(withKeys.html.match(/MARKER|SECRET/g)).toEqual(["MARKER"]);
  });
});

describe("arguments", () => {
  test("reads the window as ages or as times", async () => {
    const options = ["--since", "2026-03-01T14:30+01:00", "--until", "10m"];
    const { data } = await report(cluster({}, {}, {}), ...options);
    expect([NOW_MS - data.from_ms, NOW_MS - data.to_ms]).toEqual([1_800_000, 600_000]);
  });

  test.each([
    [["--since", "yesterday"], "neither an age"],
    [["--since", "2026-02-30T10:00Z"], "neither an age"],
    [["--since", "2026-02-03T10:00"], "with a zone"],
    [["--since", "5m", "--until", "10m"], "before --until"],
    [["--since", "2027-01-01T00:00Z"], "in the past"],
    [["--offline"], "needs --data"],
    [["--data", join(folder, "absent")], "no such file or directory"],
  ])("rejects %j before it contacts a node", async (options, message) => {
    const cli = new TestCli();
    const args = ["report", join(folder, "rejected.html"), ...options];
    const { code, err } = await cli.run(args, { wallMs: () => NOW_MS });
    expect([code, cli.network.requests]).toEqual([2, []]);
    expect(err).toContain(message);
  });

  test("replaces a file only with --force", async () => {
    const cli = cluster({}, {}, {});
    const file = join(folder, "existing.html");
    writeFileSync(file, "earlier");
    expect((await cli.run(["report", file])).code).toBe(2);
    expect(readFileSync(file, "utf8")).toBe("earlier");
    const { out } = await cli.json(["report", file, "--force"], { wallMs: () => NOW_MS });
    expect(out.story).toEqual(parseReport(readFileSync(file, "utf8")).story);
  });
});

test("without TLS, the token goes only to the addresses in --endpoints", async () => {
  const report = async (endpoints: string, environment: Record<string, string>) => {
    const cli = cluster({}, {}, {});
    const args = ["report", "-", "--endpoints", endpoints];
    const { err } = await cli.run(args, { environment, wallMs: () => NOW_MS });
    return { err, hosts: [...new Set(cli.network.requests.map((one) => one.split(" ")[0]))] };
  };
  const { err, hosts } = await report("8081,8082", { BALSA_TOKEN: "secret" });
  expect(hosts).toEqual([urlOf(1), urlOf(2)]);
  expect(err).toMatch(/node 3: it was not contacted.*--endpoints/);
  expect((await report("8081", {})).hosts).toEqual([1, 2, 3].map(urlOf));
});
