import { describe, expect, test } from "bun:test";
import { testApi } from "../test-api";

const forbidden = (detail: string, outcome: string | null) => ({
  type: "urn:balsa:problem:forbidden_origin",
  title: "Foreign Origin or Host",
  status: 403,
  detail,
  code: "forbidden_origin",
  retryable: false,
  outcome,
});

describe("Host", () => {
  const own = [
    ...["localhost", "LOCALHOST:8081", "127.0.0.1", "127.0.0.1:8081", "10.1.2.3:1", "[::1]:8081"],
    ...["node-1:8080", "NODE-1", "node-1:443", "own.example:8080"],
  ];
  for (const host of own) {
    test(`${host} is served`, async () => {
      const { send } = testApi();
      expect((await send("GET", "/v1/kv", { headers: { Host: host } })).status).toBe(200);
    });
  }
  const foreign = [
    ...["evil.example", "evil.example:8081", "node-1.evil", "localhost.evil", "xlocalhost"],
    ...[
      "127.0.0.1.evil:80",
      "127.0.0.1x",
      "256.1.1.1",
      "a b",
      "[::1",
      "127.0.0.1:x",
      "",
      "sub.node-1",
    ],
  ];
  for (const host of foreign) {
    test(`${host || "an empty one"} is refused`, async () => {
      const { send, node } = testApi();
      const headers = { Host: host };
      const detail = `the Host ${host} is not allowed; add it to --allowed-hosts`;
      // It is also rejected after a valid host has been cached.
      await send("GET", "/v1/kv", { headers: { Host: "127.0.0.1:8081" } });
      expect((await send("GET", "/get/k", { headers })).json()).toEqual(forbidden(detail, null));
      const write = await send("PUT", "/v1/kv/k", { body: "x", headers });
      expect(write.json()).toEqual(forbidden(detail, "not_applied"));
      expect(node.entries).toEqual([]);
      // Probes and scrapers may use any host name.
      for (const path of ["/livez", "/readyz", "/metrics?"]) {
        expect((await send("GET", path, { headers })).status).toBe(200);
      }
    });
  }
  test("is rejected once the member with that name is removed", async () => {
    const { send, node } = testApi({ nodes: 3 });
    const headers = { Host: "node-3:8080" };
    expect((await send("GET", "/v1/kv", { headers })).status).toBe(200);
    await send("DELETE", "/v1/cluster/members/3");
    node.run(500);
    expect((await send("GET", "/v1/kv", { headers })).status).toBe(403);
  });

  const allowed: readonly (readonly [list: readonly string[], host: string, status: number])[] = [
    [["kv.test", ".svc"], "kv.test:8080", 200],
    [["kv.test", ".svc"], "KV.test.", 200],
    [["kv.test", ".svc"], "balsa.default.svc", 200],
    [["kv.test", ".svc"], "svc:80", 200],
    [["kv.test", ".svc"], "sub.kv.test", 403],
    [["kv.test", ".svc"], "xsvc", 403],
    [["*"], "anything.test", 200],
    [["*"], "no name", 403],
  ];
  for (const [hosts, host, status] of allowed) {
    test(`${host} gets ${status} where ${hosts} are allowed`, async () => {
      const { send } = testApi({ allowed: { hosts, origins: [] } });
      expect((await send("GET", "/v1/kv", { headers: { Host: host } })).status).toBe(status);
    });
  }
});

describe("Origin", () => {
  const own: readonly (readonly [origin: string, host: string])[] = [
    ["http://node-1:8080", "localhost:8083"],
    ["http://node-1:8080", "127.0.0.1:8081"],
    ["https://node-1:8080", "127.0.0.1:8081"],
    ["http://own.example:8080", "127.0.0.1:8081"],
    // This node served the page, under a name that it does not announce.
    ["http://localhost:9999", "localhost:9999"],
    ["http://[::1]:9999", "[::1]:9999"],
    ["http://10.0.0.1", "10.0.0.1:80"],
    ["https://10.0.0.1", "10.0.0.1:443"],
  ];
  for (const [origin, host] of own) {
    test(`${origin} may read responses from ${host}`, async () => {
      const { send } = testApi();
      const headers = { Origin: origin, Host: host };
      for (const path of ["/livez", "/get/none", "/get/%ff"]) {
        const response = await send("GET", path, { headers });
        expect(response.headers.get("access-control-allow-origin")).toBe(origin);
        expect(response.headers.get("vary")).toBe("Origin");
        expect(response.headers.get("access-control-expose-headers")).toContain("X-Balsa-Leader");
        expect(response.headers.get("access-control-expose-headers")).toContain("X-Balsa-Supports");
      }
    });
  }
  const foreign = [
    ...["http://evil.example", "null", "", "http://127.0.0.1:8089", "http://127.0.0.1", "file://"],
    ...["http://localhost:8081", "ftp://127.0.0.1:8081", "http://node-1:8080/", "node-1:8080"],
    ...["http://evil@node-1:8080", "http://node-1:8080.evil", "http://sub.node-1:8080"],
  ];
  for (const origin of foreign) {
    test(`${origin || "an empty one"} is refused`, async () => {
      const { send, node } = testApi();
      const headers = { Origin: origin, Host: "127.0.0.1:8081" };
      const hint = "add it with --allow-origin";
      const detail = `the Origin ${origin} is not allowed; ${hint}`;
      const read = await send("GET", "/get/k", { headers });
      expect(read.json()).toEqual(forbidden(detail, null));
      expect(read.headers.get("access-control-allow-origin")).toBeNull();
      const body = '{"key":"k","value":1}';
      const write = await send("POST", "/set", { body, headers });
      expect(write.json()).toEqual(forbidden(detail, "not_applied"));
      expect((await send("OPTIONS", "/set", { headers })).status).toBe(403);
      expect(node.entries).toEqual([]);
    });
  }

  const allowed: readonly (readonly [list: string[], origin: string, status: number])[] = [
    [["https://app.test"], "https://app.test", 200],
    [["https://app.test"], "http://app.test", 403],
    [["https://app.test"], "https://app.test:8443", 403],
    [["*"], "null", 200],
  ];
  for (const [origins, origin, status] of allowed) {
    test(`${origin} gets ${status} where ${origins} is allowed`, async () => {
      const { send } = testApi({ allowed: { hosts: [], origins } });
      const response = await send("PUT", "/v1/kv/k", { body: "x", headers: { Origin: origin } });
      expect(response.status).toBe(status);
      const readable = response.headers.get("access-control-allow-origin");
      expect(readable).toBe(status === 200 ? origin : null);
    });
  }

  test("of a member passes the preflight of a conditional PUT", async () => {
    const { send } = testApi();
    const response = await send("OPTIONS", "/v1/kv/k", {
      headers: {
        Origin: "http://node-1:8080",
        "Access-Control-Request-Method": "PUT",
        "Access-Control-Request-Headers": "if-match,idempotency-key",
      },
    });
    expect(response.status).toBe(204);
    const corsHeader = (name: string) => response.headers.get(`access-control-${name}`);
    expect(corsHeader("allow-origin")).toBe("http://node-1:8080");
    expect(corsHeader("allow-methods")).toBe("GET, HEAD, PUT, DELETE, OPTIONS");
    expect(corsHeader("allow-headers")).toContain(
      "If-Match, If-None-Match, Idempotency-Key, Last-Event-ID",
    );
    expect(corsHeader("max-age")).toBe("600");
  });
  test("is appended to an existing Vary header", async () => {
    const { send } = testApi();
    await send("PUT", "/v1/kv/k", { body: "x" });
    const response = await send("GET", "/v1/kv/k", { headers: { Origin: "http://node-1:8080" } });
    expect(response.headers.get("vary")).toBe("Accept, Origin");
  });
});

describe("a request without Origin", () => {
  const get = async (path: string, headers: Record<string, string>) => {
    const { send } = testApi({ allowed: { hosts: [], origins: ["https://app.test"] } });
    await send("PUT", "/v1/kv/present", { body: "x" });
    return send("GET", path, { headers: { "User-Agent": "Mozilla/5.0", ...headers } });
  };

  test.each([
    ["cross-site", "object"],
    ["same-site", "script"],
    ["cross-site", "document"],
  ])("from a %s page's %s is refused, whether or not the key exists", async (site, dest) => {
    for (const path of ["/v1/kv/present", "/v1/kv/absent", "/get/present"]) {
      const response = await get(path, { "Sec-Fetch-Site": site, "Sec-Fetch-Dest": dest });
      expect(response.json()).toMatchObject({ status: 403, code: "forbidden_origin" });
    }
  });

  test.each([
    ["/v1/kv/present", { "Sec-Fetch-Site": "none" }],
    ["/v1/kv/present", { "Sec-Fetch-Site": "same-origin" }],
    ["/v1/kv/present", { "Sec-Fetch-Site": "cross-site", Referer: "https://app.test/page" }],
    ["/v1/kv/present", { Referer: "https://app.test/page" }],
    ["/v1/kv/present", { "User-Agent": "curl/8" }],
    ["/metrics", { "Sec-Fetch-Site": "cross-site" }],
    ["/livez", {}],
  ])("for %s with %j is served without restrictions", async (path, sent) => {
    const { headers, status } = await get(path, sent);
    expect([status, headers.get("cross-origin-resource-policy")]).toEqual([200, null]);
  });

  test.each(["present", "absent"])("of unknown site cannot embed the %s key", async (key) => {
    const { headers } = await get(`/v1/kv/${key}`, {});
    expect(headers.get("cross-origin-resource-policy")).toBe("same-origin");
    expect(headers.get("x-frame-options")).toBe("DENY");
  });
});
