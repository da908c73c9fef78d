/** The committed log and the status of the cluster. */
import { describe, expect, test } from "bun:test";
import { Value } from "@sinclair/typebox/value";
import { LogAnswer } from "../../../../src/api/rest/cluster/log-schemas";
import { StatusAnswer } from "../../../../src/api/rest/schemas";
import { nameRule } from "../../../../src/model/account";
import { invalidRequest, testApi } from "../test-api";

describe("GET /v1/log", () => {
  test("names the command of each entry", async () => {
    const { node } = testApi({ held: "all" });
    // The first leader records the configuration. Later ones begin with an empty entry.
    const { send } = testApi({ node: node.restart() });
    await send("PUT", "/v1/kv/name", { body: "é", headers: { "Content-Type": "text/plain" } });
    await send("POST", "/set", { body: '{"key":"a \\"b\\"","value":{"x":[1]}}' });
    await send("PUT", "/v1/kv/bin", { body: new Uint8Array([255]) });
    await send("DELETE", "/v1/kv/name");
    const response = await send("GET", "/v1/log");
    const at = (index: number) => ({ index, term: node.term, took_effect: true, reason: null });
    expect(response.json()).toMatchObject({
      items: [
        { ...at(1), term: 1, command: "CONFIG", key: null, value: null },
        { ...at(2), command: "NOOP", key: null, value: null },
        { ...at(3), command: "SET name", key: "name", value: "é" },
        { ...at(4), command: 'SET a "b"', key: 'a "b"', value: { x: [1] } },
        { ...at(5), command: "SET bin", key: "bin", value: "/w==", encoding: "base64" },
        { ...at(6), command: "DELETE name", key: "name", value: null },
      ],
      next_from: 7,
      commit_index: 6,
    });
    expect(Value.Check(LogAnswer, response.json())).toBe(true);
  });

  test("reports whether each entry took effect, and why not", async () => {
    const { send, node } = testApi({ nodes: 3 });
    const set = (headers: Record<string, string>) =>
      send("PUT", "/v1/kv/a", { body: "x", headers: { "Content-Type": "text/plain", ...headers } });
    await set({});
    await set({ "If-None-Match": "*" });
    await send("DELETE", "/v1/kv/b");
    const effects = async (api = send) => {
      node.run(300);
      const path = `/v1/log?from=${node.position(1).index}`;
      const { items } = Value.Decode(LogAnswer, (await api("GET", path)).json());
      return items.map(({ reason, took_effect }) => ({ reason, took_effect }));
    };
    expect(await effects()).toEqual([
      { took_effect: true, reason: null },
      { took_effect: false, reason: "precondition_failed" },
      { took_effect: false, reason: "key_not_found" },
    ]);
    await send("POST", "/v1/snapshot");
    expect(await effects(testApi({ node: node.restart() }).send)).toEqual(
      Array(3).fill({ took_effect: null, reason: null }),
    );
  });

  test("returns 100 entries per page by default, and at most 1,000", async () => {
    const { send, node } = testApi();
    await Promise.all(Array.from({ length: 1_001 - node.startIndex }, () => node.grant()));
    const page = async (query: string) => {
      const { items, ...rest } = Value.Decode(
        LogAnswer,
        (await send("GET", `/v1/log?${query}`)).json(),
      );
      return [items[0]?.index, items.length, rest.next_from, rest.commit_index];
    };
    expect(await page("")).toEqual([1, 100, 101, 1_001]);
    expect(await page("limit=1000")).toEqual([1, 1_000, 1_001, 1_001]);
    expect(await page("from=1001&limit=1000")).toEqual([1_001, 1, 1_002, 1_001]);
    expect(await page("from=1002")).toEqual([undefined, 0, 1_002, 1_001]);
    expect(await page("from=9007199254740991")).toEqual([undefined, 0, 9007199254740991, 1_001]);
  });
  test("limits a page to about 4 MiB, but returns at least one entry", async () => {
    const { send, node } = testApi({ limits: { readPageBytes: 2 ** 30 } });
    const body = new Uint8Array(1024 * 1024);
    for (let count = 0; count < 5; count++) await send("PUT", "/v1/kv/k", { body });
    const page = (await send("GET", `/v1/log?from=${node.startIndex + 1}`)).json();
    expect(page).toMatchObject({
      next_from: node.startIndex + 4,
      commit_index: node.startIndex + 5,
    });
  });
  test("responds with 410 for compacted entries", async () => {
    const { send, node } = testApi();
    await node.truncateLog();
    expect((await send("GET", "/v1/log?from=1")).json()).toEqual({
      type: "urn:balsa:problem:compacted",
      title: "Compacted",
      status: 410,
      detail: expect.stringMatching(/^the log of this node begins at index \d+$/),
      code: "compacted",
      retryable: false,
      outcome: null,
    });
  });

  const FROM = "from must be an index, 1 or more";
  const LIMIT = "limit must be an integer from 1 to 1000";
  const refused = {
    "from=0": FROM,
    "from=-1": FROM,
    "from=x": FROM,
    "from=1.5": FROM,
    "from=9007199254740992": FROM,
    "key=a&prefix=a": "specify either key or prefix",
    "account=": nameRule("an account"),
    "revision=0": "revision must be an integer, 1 or more",
    "reverse=1": "reverse must be true or false",
    "limit=0": LIMIT,
    "limit=1001": LIMIT,
    "timeout=61s": "timeout must be from 1ms to 60s, such as 500ms or 2s",
  };
  for (const [query, detail] of Object.entries(refused)) {
    test(`?${query} is refused`, async () => {
      const { send } = testApi();
      expect((await send("GET", `/v1/log?${query}`)).json()).toEqual(invalidRequest(detail, null));
    });
  }
});

describe("GET /cluster/status", () => {
  test("reports every node, with nulls for one that never responded", async () => {
    const { node } = testApi({ nodes: 2 });
    node.cluster.node(2).kill();
    const response = await testApi({ node: node.restart() }).send("GET", "/cluster/status");
    expect(response.status).toBe(200);
    expect(Value.Check(StatusAnswer, response.json())).toBe(true);
    expect(response.json()).toEqual({
      cluster_id: "c0ffee",
      term: node.term,
      leader: null,
      quorum: { voters: 2, needed: 2, reachable: 1 },
      level: node.projection.level,
      level_held_back_by: [],
      level_held_manually_by: [],
      nodes: [
        {
          id: 1,
          address: "node-1:8080",
          peer_address: "node-1:9080",
          peers: ["node-2:9080"],
          role: "Candidate",
          healthy: true,
          voter: true,
          term: node.term,
          commit_index: node.projection.appliedIndex,
          applied_index: node.projection.appliedIndex,
          last_log_index: node.startIndex,
          snapshot_index: null,
          last_contact_ms: 0,
          leader_priority: 50,
          version: null,
        },
        {
          id: 2,
          address: null,
          peer_address: "node-2:9080",
          peers: ["node-1:9080"],
          role: null,
          healthy: false,
          voter: true,
          term: null,
          commit_index: null,
          applied_index: null,
          last_log_index: null,
          snapshot_index: null,
          last_contact_ms: null,
          version: null,
        },
      ],
    });
  });
  test("names the leader if there is one", async () => {
    const { send, node } = testApi({ nodes: 3 });
    const leader = { id: 2, address: "node-2:8080" };
    expect((await send("GET", "/cluster/status")).json()).toMatchObject({ leader });
    node.isolate();
    expect((await send("GET", "/cluster/status")).json()).toMatchObject({ leader: null });
  });
});
