/** How the API handles writes while the node is at capacity. */
import { describe, expect, test } from "bun:test";
import { testApi } from "../test-api";

const problem = {
  type: "urn:balsa:problem:overloaded",
  title: "Overloaded",
  status: 429,
  detail: expect.stringContaining("writes"),
  code: "overloaded",
  retryable: true,
  outcome: "not_applied",
};

/** Starts an API whose node accepts one write at a time, and is busy with one for `busyMs`. */
function fullApi(busyMs = 60_000) {
  const made = testApi({ limits: { proposalsMax: 1 } });
  made.node.startSlowWrite(busyMs);
  /** Requests that wait let virtual time pass, so one that does not wait leaves it unchanged. */
  const startMs = made.node.cluster.clock.nowMs;
  return { ...made, waitedMs: () => made.node.cluster.clock.nowMs - startMs };
}

const writes = [
  ["POST", "/set", { body: '{"key":"k","value":1}' }],
  ["PUT", "/v1/kv/k", { body: "x" }],
  ["PUT", "/v1/kv/a%2Fb?timeout=2s", { body: "x" }],
  ["DELETE", "/v1/kv/k", {}],
] as const;

describe("a node without capacity for writes", () => {
  for (const [method, path, requestInit] of writes) {
    test(`rejects ${method} ${path} when the wait times out`, async () => {
      const { send, internalErrors, node, waitedMs } = fullApi();
      const response = await send(method, path, requestInit);
      expect(waitedMs()).toBeGreaterThanOrEqual(500);
      expect(response.json()).toEqual(problem);
      expect(response.headers.get("retry-after")).toBe("1");
      expect(response.headers.get("cache-control")).toBe("no-store");
      expect([node.requests, internalErrors]).toEqual([[], []]);
    });

    test(`accepts ${method} ${path} once there is capacity`, async () => {
      const { send, node, waitedMs } = fullApi(100);
      expect((await send(method, path, requestInit)).status).toBe(200);
      expect(waitedMs()).toBeGreaterThanOrEqual(100);
      expect(node.seen("txn")).toHaveLength(1);
    });
  }

  test("does not read the body before admission", async () => {
    const { api } = fullApi();
    for (const [method, path] of [
      ["POST", "/set"],
      ["PUT", "/v1/kv/k"],
    ]) {
      const body = "{ no JSON, and never looked at";
      const request = new Request(`http://localhost${path}`, { method: method ?? "", body });
      const response = api.handle(request);
      expect((await response).status).toBe(429);
      expect(request.bodyUsed).toBe(false);
    }
  });

  test("subtracts the admission wait from the write's timeout", async () => {
    const { send, elapse, node } = fullApi(100);
    const response = send("POST", "/set?timeout=400ms", { body: '{"key":"k","value":1}' });
    elapse(300);
    expect((await response).status).toBe(200);
    expect(node.seen("txn").map(({ timeoutMs }) => timeoutMs)).toEqual([100]);
  });

  test("waits no longer than the timeout of the write", async () => {
    const { send, waitedMs } = fullApi();
    expect((await send("DELETE", "/v1/kv/k?timeout=200ms")).status).toBe(429);
    expect(waitedMs()).toBeLessThan(300);
  });

  test("makes a large write wait for memory before reading its body", async () => {
    const { api, send, node } = testApi({ limits: { largeBytesMax: 1 } });
    const body = "x".repeat(100_000);
    const headers = { "content-length": `${body.length}`, "content-type": "text/plain" };
    const put = (content: BodyInit) =>
      new Request("http://localhost/v1/kv/k?timeout=200ms", {
        method: "PUT",
        body: content,
        headers,
      });
    const upload = new TransformStream();
    const first = api.handle(put(upload.readable));
    const second = put(body);
    expect((await api.handle(second)).status).toBe(429);
    expect([second.bodyUsed, node.entries]).toEqual([false, []]);
    new Blob([body]).stream().pipeTo(upload.writable);
    expect((await first).status).toBe(200);
    expect((await send("PUT", "/v1/kv/k?timeout=never", { body, headers })).status).toBe(400);
    expect((await send("POST", "/set", { body, headers })).status).toBe(400);
    expect((await api.handle(put(body))).status).toBe(200);
  });

  test("does not propose a write whose timeout expired while it was being received", async () => {
    const { api, elapse, node } = testApi();
    const arriving = new ReadableStream<Uint8Array>(
      {
        pull(body) {
          elapse(400);
          body.enqueue(new TextEncoder().encode('{"key":"k","value":1}'));
          body.close();
        },
      },
      { highWaterMark: 0 },
    );
    const url = "http://localhost/set?timeout=400ms";
    const response = await api.handle(new Request(url, { method: "POST", body: arriving }));
    expect(response.status).toBe(504);
    expect(await response.json()).toMatchObject({ code: "timeout", outcome: "not_applied" });
    expect(node.entries).toEqual([]);
  });

  test("drops a write whose client has disconnected", async () => {
    const { api, node } = fullApi(100);
    const client = new AbortController();
    const { signal } = client;
    const request = new Request("http://localhost/v1/kv/k", { method: "DELETE", signal });
    const response = api.handle(request);
    client.abort();
    expect((await response).status).toBe(400);
    expect(node.requests).toEqual([]);
  });

  test("refuses malformed writes at once instead of letting them wait", async () => {
    const { send, node, waitedMs } = fullApi();
    const body = { body: '{"key":"k","value":1}' };
    expect((await send("DELETE", "/v1/kv/k?timeout=never")).status).toBe(400);
    expect((await send("POST", "/set?timeout=never", body)).status).toBe(400);
    expect((await send("PUT", "/v1/kv/", body)).status).toBe(400);
    expect((await send("PUT", "/v1/keys/k", body)).status).toBe(404);
    expect((await send("DELETE", "/v1/kv/k?force=true")).status).toBe(400);
    expect((await send("POST", "/set?ttl=1s", body)).status).toBe(400);
    expect([waitedMs(), node.requests]).toEqual([0, []]);
  });

  test("still serves all other requests", async () => {
    const { send, waitedMs } = fullApi();
    for (const path of ["/get/k", "/v1/kv/k", "/set"]) {
      expect((await send("GET", path)).status).toBe(path === "/set" ? 405 : 404);
    }
    expect((await send("HEAD", "/v1/kv/k")).status).toBe(404);
    expect((await send("GET", "/cluster/status")).status).toBe(200);
    expect(waitedMs()).toBeLessThan(100);
    expect((await send("POST", "/v1/snapshot")).status).toBe(200);
  });

  test("rejects a foreign origin as forbidden rather than overloaded", async () => {
    const { send, waitedMs } = fullApi();
    const headers = { origin: "http://foreign.example" };
    expect((await send("POST", "/set", { body: "{}", headers })).status).toBe(403);
    expect(waitedMs()).toBeLessThan(100);
  });

  test("adds CORS headers to the rejection for its own pages", async () => {
    const { send } = fullApi();
    const headers = { origin: "http://localhost" };
    const response = await send("POST", "/set", { body: "{}", headers });
    expect(response.status).toBe(429);
    expect(response.headers.get("access-control-allow-origin")).toBe("http://localhost");
  });

  test("counts rejections by route, and accepts writes again once there is capacity", async () => {
    const { send, node } = fullApi(3000);
    await send("POST", "/set", { body: "{}" });
    await send("DELETE", "/v1/kv/k");
    node.run(3000);
    expect((await send("POST", "/set", { body: '{"key":"k","value":1}' })).status).toBe(200);
    const { text } = await send("GET", "/metrics");
    const counted = (labels: string) => `balsa_http_requests_total{${labels}} 1\n`;
    expect(text).toContain(counted('method="POST",route="/set",status="429"'));
    expect(text).toContain(counted('method="POST",route="/set",status="200"'));
    expect(text).toContain(counted('method="DELETE",route="/v1/kv/:key",status="429"'));
  });
});

test("the hooks that run for every request are synchronous", () => {
  const { api } = testApi();
  // Elysia scans a hook's source for returned calls, which it would have to await.
  expect(String(api.fetch)).toContain("onRequest[0](c)");
  expect(String(api.fetch)).not.toContain("await onRequest");
});
