import { describe, expect, test } from "bun:test";
import { inspect } from "../../../support/inspect";
import { testApi } from "../test-api";

describe("health probes", () => {
  test("a healthy node is alive and ready", async () => {
    const { send } = testApi();
    expect((await send("GET", "/livez")).text).toBe('{"alive":true}\n');
    expect((await send("GET", "/readyz")).text).toBe('{"ready":true}\n');
  });
  test("a node without a leader is alive but not ready", async () => {
    const { send, node } = testApi({ nodes: 3 });
    node.isolate();
    expect((await send("GET", "/livez")).status).toBe(200);
    expect((await send("GET", "/readyz")).json()).toEqual({
      type: "urn:balsa:problem:no_leader",
      title: "No leader",
      status: 503,
      detail: expect.stringContaining("2 voters needed, 1 reachable"),
      code: "no_leader",
      retryable: true,
      outcome: null,
    });
  });
  test("an unready node that has a leader does not report no_leader", async () => {
    const { send, node } = testApi({ nodes: 3 });
    node.cluster.act(() => inspect(node.simulated).raft.step({ type: "disk.hung" }));
    expect((await send("GET", "/readyz")).json()).toMatchObject({
      status: 503,
      code: "not_ready",
      detail: expect.stringContaining("the disk of this node hangs"),
    });
  });
  test("a stopping node serves only /livez", async () => {
    const { send, node } = testApi();
    node.stop();
    expect((await send("GET", "/livez")).status).toBe(200);
    const refusal = {
      type: "urn:balsa:problem:shutting_down",
      title: "Shutting down",
      status: 503,
      detail: "this node is shutting down; use another node",
      code: "shutting_down",
      retryable: true,
    };
    for (const path of ["/readyz", "/get/k", "/get/livez", "/nope/livez", "/cluster/status"]) {
      expect((await send("GET", path)).json()).toEqual({ ...refusal, outcome: null });
    }
    const set = await send("POST", "/set", { body: '{"key":"k","value":1}' });
    expect(set.json()).toEqual({ ...refusal, outcome: "not_applied" });
    expect(node.entries).toEqual([]);
  });
});

describe("metrics", () => {
  test("include node and request metrics in the Prometheus text format", async () => {
    const { send, node } = testApi({ msPerReading: 1 });
    node.overrides.metrics = () => [
      {
        name: "balsa_term",
        help: "Current term.\nRaft's clock.",
        type: "gauge",
        samples: [{ labels: {}, value: 3 }],
      },
      {
        name: "balsa_peer_sent_total",
        help: "Messages.",
        type: "counter",
        samples: [
          { labels: { peer: "2", state: 'a"\\\nb' }, value: 5 },
          { labels: { peer: "3", state: "open" }, value: 6 },
        ],
      },
    ];
    await send("PUT", "/v1/kv/k", { body: "x" });
    await send("GET", "/get/k");
    await send("GET", "/get/other");
    await send("GET", "/get/%ff");
    await send("GET", "/nope/1");
    await send("PATCH", "/nope/2");
    const response = await send("GET", "/metrics");
    expect(response.headers.get("content-type")).toBe("text/plain; version=0.0.4; charset=utf-8");
    const lines = response.text.split("\n");
    expect(lines.slice(0, 7)).toEqual([
      "# HELP balsa_term Current term.\\nRaft's clock.",
      "# TYPE balsa_term gauge",
      "balsa_term 3",
      "# HELP balsa_peer_sent_total Messages.",
      "# TYPE balsa_peer_sent_total counter",
      'balsa_peer_sent_total{peer="2",state="a\\"\\\\\\nb"} 5',
      'balsa_peer_sent_total{peer="3",state="open"} 6',
    ]);
    const get = 'method="GET",route="/get/:key"';
    for (const line of [
      "# TYPE balsa_http_requests_total counter",
      'balsa_http_requests_total{method="PUT",route="/v1/kv/:key",status="200"} 1',
      `balsa_http_requests_total{${get},status="200"} 1`,
      `balsa_http_requests_total{${get},status="404"} 1`,
      `balsa_http_requests_total{${get},status="400"} 1`,
      'balsa_http_requests_total{method="GET",route="none",status="404"} 1',
      'balsa_http_requests_total{method="PATCH",route="none",status="404"} 1',
      "# TYPE balsa_http_request_duration_seconds histogram",
      // The clock of these tests advances 1 ms per reading, and the service reads it twice.
      `balsa_http_request_duration_seconds_bucket{${get},le="0.0005"} 0`,
      `balsa_http_request_duration_seconds_bucket{${get},le="0.001"} 1`,
      `balsa_http_request_duration_seconds_bucket{${get},le="0.005"} 3`,
      `balsa_http_request_duration_seconds_bucket{${get},le="10"} 3`,
      `balsa_http_request_duration_seconds_bucket{${get},le="+Inf"} 3`,
      `balsa_http_request_duration_seconds_sum{${get}} 0.007`,
      `balsa_http_request_duration_seconds_count{${get}} 3`,
    ]) {
      expect(lines).toContain(line);
    }
    expect(response.text).toEndWith("\n");
  });
});
