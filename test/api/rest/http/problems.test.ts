/** The complete problem body for every status and error code of the API. */
import { describe, expect, test } from "bun:test";
import { toProblem } from "../../../../src/api/rest/http/problem";
import { rejectionError } from "../../../../src/api/service/rejections";
import {
  noLeader,
  outcomeUnknown,
  outOfSpace,
  overloaded,
  type RequestError,
  shuttingDown,
  timedOut,
} from "../../../../src/model/errors";
import { invalidRequest, testApi } from "../test-api";

const problem = (status: number, code: string, title: string) => ({
  type: `urn:balsa:problem:${code}`,
  title,
  status,
  code,
});

test("logs a rejected request, but not a successful one", async () => {
  const { send, refused } = testApi();
  await send("GET", "/get/missing");
  await send("POST", "/set", { body: "{" });
  expect(refused).toEqual(["invalid_request"]);
});

describe("a node error", () => {
  const failures: readonly (readonly [error: RequestError, body: Record<string, unknown>])[] = [
    [
      overloaded("1000 writes are waiting"),
      {
        ...problem(429, "overloaded", "Overloaded"),
        detail: "1000 writes are waiting",
        retryable: true,
        outcome: "not_applied",
      },
    ],
    [
      noLeader("2 voters needed, 1 reachable"),
      {
        ...problem(503, "no_leader", "No leader"),
        detail: "2 voters needed, 1 reachable",
        retryable: true,
        outcome: "not_applied",
      },
    ],
    [
      shuttingDown(),
      {
        ...problem(503, "shutting_down", "Shutting down"),
        detail: "this node is shutting down; use another node",
        retryable: true,
        outcome: "not_applied",
      },
    ],
    [
      outcomeUnknown("the leader stepped down after it had appended"),
      {
        ...problem(504, "outcome_unknown", "Outcome unknown"),
        detail: "the leader stepped down after it had appended",
        retryable: false,
        outcome: "unknown",
      },
    ],
    [
      timedOut("not committed within 5s", "unknown"),
      {
        ...problem(504, "timeout", "Timed out"),
        detail: "not committed within 5s",
        retryable: false,
        outcome: "unknown",
      },
    ],
    [
      timedOut("never left this node", "not_applied"),
      {
        ...problem(504, "timeout", "Timed out"),
        detail: "never left this node",
        retryable: true,
        outcome: "not_applied",
      },
    ],
    [
      outOfSpace("2 of 3 disks are full"),
      {
        ...problem(507, "out_of_space", "Out of space"),
        detail: "2 of 3 disks are full",
        retryable: false,
        outcome: "not_applied",
      },
    ],
  ];
  for (const [error, body] of failures) {
    test(`${error.code}, ${error.facts.outcome}: a read has no outcome`, async () => {
      const { send, node, internalErrors } = testApi();
      node.failWith(error);
      const set = await send("POST", "/set", { body: '{"key":"k","value":1}' });
      expect(set.json()).toEqual(body);
      expect((await send("PUT", "/v1/kv/k", { body: "x" })).json()).toEqual(body);
      expect((await send("DELETE", "/v1/kv/k")).json()).toEqual(body);
      for (const path of ["/get/k", "/v1/kv/k", "/v1/kv"]) {
        expect((await send("GET", path)).json()).toEqual({ ...body, outcome: null });
      }
      expect(set.headers.get("retry-after")).toBe(error.code === "overloaded" ? "1" : null);
      expect(internalErrors).toEqual([]);
    });
  }

  test("that is unexpected is logged and hidden from the client", async () => {
    const { send, node, internalErrors } = testApi();
    const fault = new TypeError("secret: /srv/data");
    node.failWith(fault);
    const body = {
      ...problem(500, "internal", "Internal error"),
      detail: "internal error; see this node's log for details",
      retryable: false,
      outcome: "unknown",
    };
    expect((await send("PUT", "/v1/kv/k", { body: "x" })).json()).toEqual(body);
    expect((await send("GET", "/get/k")).json()).toEqual({ ...body, outcome: null });
    expect(internalErrors).toEqual([fault, fault]);
  });
});

describe("an unknown path gets 404", () => {
  const paths = [
    "/dashboard/",
    "/nope",
    "/get",
    "/set/",
    "/v1",
    "/livez/",
    "/v1/keys/a/b",
    "/v2/kv",
    "//get/k",
  ];
  for (const path of paths) {
    test(path, async () => {
      const { send } = testApi();
      const body = {
        ...problem(404, "not_found", "Not found"),
        detail: `there is nothing at ${path}; GET /openapi lists all routes`,
        retryable: false,
        outcome: null,
      };
      expect((await send("GET", path)).json()).toEqual(body);
      expect((await send("POST", path, { body: "x" })).json()).toEqual(body);
      expect((await send("OPTIONS", path)).status).toBe(404);
    });
  }
});

describe("an unsupported method", () => {
  const cases: readonly (readonly [method: string, path: string, allow: string])[] = [
    ["POST", "/get/k", "GET, HEAD, OPTIONS"],
    ["GET", "/set", "POST, OPTIONS"],
    ["HEAD", "/set", "POST, OPTIONS"],
    ["PATCH", "/v1/kv/k", "GET, HEAD, PUT, DELETE, OPTIONS"],
    ["POST", "/v1/kv/k%2F", "GET, HEAD, PUT, DELETE, OPTIONS"],
    ["DELETE", "/v1/kv", "GET, HEAD, OPTIONS"],
    ["PUT", "/cluster/status", "GET, HEAD, OPTIONS"],
    ["DELETE", "/livez", "GET, HEAD, OPTIONS"],
  ];
  for (const [method, path, allow] of cases) {
    test(`${method} ${path}`, async () => {
      const { send, node } = testApi();
      const response = await send(method, path);
      expect(response.status).toBe(405);
      expect(response.headers.get("allow")).toBe(allow);
      expect(node.entries).toEqual([]);
      if (method === "HEAD") return;
      expect(response.json()).toEqual({
        ...problem(405, "method_not_allowed", "Method not allowed"),
        detail: `${path} takes ${allow}, not ${method}`,
        retryable: false,
        outcome: null,
      });
    });
  }
  test("OPTIONS lists the supported methods", async () => {
    const { send } = testApi();
    const response = await send("OPTIONS", "/set");
    expect([response.status, response.headers.get("allow"), response.text]).toEqual([
      204,
      "POST, OPTIONS",
      "",
    ]);
  });
});

describe("every route rejects an unknown query parameter", () => {
  const routes = [
    "/get/k",
    "/cluster/status",
    "/v1/kv/k",
    "/v1/kv",
    "/v1/log",
    "/livez",
    "/readyz",
  ];
  for (const path of [...routes, "/metrics", "/openapi", "/openapi/json", "/openapi/page.js"]) {
    test(path, async () => {
      const { send } = testApi();
      const response = await send("GET", `${path}?verbose=1`);
      expect(response.json()).toMatchObject({
        status: 400,
        detail: "query verbose: unexpected property",
      });
    });
  }
});

test("truncates a long error detail at a character boundary", async () => {
  const { send } = testApi();
  const body = `{"key":"k","value":1,"${"🌲".repeat(5_000)}":1}`;
  const { detail } = (await send("POST", "/set", { body })).json() as { detail: string };
  expect(detail).toHaveLength(2_001);
  expect(detail).toEndWith("…");
  expect(detail.isWellFormed()).toBe(true);
});

describe("response headers", () => {
  test("name the cluster, node, leader, term and revision", async () => {
    const { send, node } = testApi({ nodes: 3 });
    await send("PUT", "/v1/kv/k", { body: "x" });
    node.run(200);
    for (const path of ["/get/k", "/nope", "/get/%ff", "/livez", "/metrics", "/openapi"]) {
      const { headers } = await send("GET", path);
      const names = ["cluster", "node", "leader", "term", "revision"].map((name) =>
        headers.get(`x-balsa-${name}`),
      );
      expect(names).toEqual(["c0ffee", "1", "2", `${node.term}`, "1"]);
    }
  });
  test("a request for another cluster is refused, a write before it is proposed", async () => {
    const { send, node } = testApi();
    const headers = { "x-balsa-cluster": "decaf" };
    const detail = "this node belongs to cluster c0ffee, not to decaf";
    expect((await send("PUT", "/v1/kv/k", { body: "x", headers })).json()).toEqual(
      invalidRequest(detail),
    );
    expect((await send("GET", "/v1/kv/k", { headers })).json()).toEqual(
      invalidRequest(detail, null),
    );
    expect(node.entries).toEqual([]);
    const own = { "x-balsa-cluster": "c0ffee" };
    expect((await send("PUT", "/v1/kv/k", { body: "x", headers: own })).status).toBe(200);
  });
  test("omit unknown values", async () => {
    const { send, node } = testApi({ nodes: 3 });
    await send("GET", "/livez");
    node.isolate();
    const { headers } = await send("GET", "/livez");
    expect(headers.get("x-balsa-leader")).toBeNull();
    node.reconnect();
    expect((await send("GET", "/livez")).headers.get("x-balsa-leader")).toBe("2");
    const blank = node.cluster.addNode();
    blank.boot();
    const first = await testApi({ node: node.peer(blank.id) }).send("GET", "/livez");
    expect(first.headers.get("x-balsa-term")).toBeNull();
  });
});

test("out_of_space names the alarm only if that is its cause", () => {
  const errors = [rejectionError({ kind: "refused", reason: "noSpaceAlarm" }), outOfSpace("full")];
  const alarms = errors.map((error) => JSON.parse(toProblem(error, "PUT").body).alarm);
  expect(alarms).toEqual(["NOSPACE", undefined]);
});
