import { describe, expect, test } from "bun:test";
import { invalidRequest, testApi } from "../test-api";

describe("a write returns its revision, term and index", () => {
  const line = (body: object) => `${JSON.stringify(body)}\n`;
  test("a set", async () => {
    const { send, node } = testApi();
    const first = await send("POST", "/set", { body: '{"key":"k","value":"v"}' });
    expect(first.text).toBe(line({ key: "k", revision: 1, ...node.position(1) }));
    expect(first.headers.get("x-balsa-revision")).toBe("1");
    const second = await send("PUT", "/v1/kv/k", { body: "w" });
    expect(second.text).toBe(line({ key: "k", revision: 2, ...node.position(2) }));
  });
  test("a delete of an existing or absent key", async () => {
    const { send, node } = testApi();
    await send("PUT", "/v1/kv/k", { body: "v" });
    expect((await send("DELETE", "/v1/kv/k")).text).toBe(
      line({ key: "k", deleted: true, revision: 2, ...node.position(2) }),
    );
    expect((await send("DELETE", "/v1/kv/k")).text).toBe(
      line({ key: "k", deleted: false, revision: 2, ...node.position(3) }),
    );
  });
});

/** Accessing `request.body` makes Bun create a stream, which adds 10% to the HTTP cost of a set. */
describe("no hot route accesses request.body", () => {
  const cases = [
    ["POST", "/set", '{"key":"k","value":"v"}'],
    ["PUT", "/v1/kv/k", "v"],
    ["DELETE", "/v1/kv/k", undefined],
    ["GET", "/get/k", undefined],
  ] as const;
  for (const [method, path, body] of cases) {
    test(`${method} ${path}`, async () => {
      const { api, send } = testApi();
      await send("PUT", "/v1/kv/k", { body: "w" });
      const headers = { "Content-Type": "text/plain" };
      const sent = body === undefined ? {} : { body };
      const request = new Request(`http://localhost${path}`, { method, headers, ...sent });
      let bodyAccesses = 0;
      Object.defineProperty(request, "body", { get: () => bodyAccesses++ });
      expect((await api.handle(request)).status).toBe(200);
      expect(bodyAccesses).toBe(0);
    });
  }
});

const missing = (field: string) =>
  `body: the required field "${field}" is missing; ` +
  'an example of a body is {"key":"name","value":"balsa"}';

describe("POST /set rejects an invalid body and names the error", () => {
  const cases = [
    ['{"key":"k"}', missing("value")],
    ['{"value":1}', missing("key")],
    ['{"key":1,"value":1}', "body key: expected string"],
    ['{"key":"k","value":1,"expires":5}', "body expires: unexpected property"],
    [
      '{"key":"k","value":1,"ttl":5}',
      "ttl must be a duration from 1ms to 285 years, such as 500ms, 30m or 90d",
    ],
    ['["k",1]', "body: expected object"],
    ["null", "body: expected object"],
  ] as const;
  for (const [body, detail] of cases) {
    test(body, async () => {
      const { send, node } = testApi();
      const response = await send("POST", "/set", { body });
      expect(response.status).toBe(400);
      expect(response.json()).toMatchObject({ code: "invalid_request", detail });
      expect(node.entries).toEqual([]);
    });
  }
});

describe("POST /set parses JSON regardless of the content type", () => {
  const body = '{"key":"k","value":[1]}';
  const types = [
    "application/x-www-form-urlencoded",
    "text/plain",
    "multipart/form-data",
    "nonsense",
  ];
  for (const type of types) {
    test(type, async () => {
      const { send } = testApi();
      expect((await send("POST", "/set", { body, headers: { "Content-Type": type } })).status).toBe(
        200,
      );
    });
  }
  test("no content type", async () => {
    const { send } = testApi();
    expect((await send("POST", "/set", { body: new TextEncoder().encode(body) })).status).toBe(200);
  });

  const refused: readonly (readonly [body: string, detail: string])[] = [
    ['{"key":"k"}', missing("value")],
    ['{"value":1}', missing("key")],
    ['{"key":"k","value":1,"expires":5}', "body expires: unexpected property"],
    [
      '{"key":"k","value":1,"ttl":5}',
      "ttl must be a duration from 1ms to 285 years, such as 500ms, 30m or 90d",
    ],
    [
      '{"key":"k","key":"l","value":1}',
      "an object in the JSON has two members of the same name (line 1, column 12)",
    ],
    ["[]", "body: expected object"],
    ["null", "body: expected object"],
    ['"k"', "body: expected object"],
  ];
  for (const [given, detail] of refused) {
    test(`but not ${given}`, async () => {
      const { send, node } = testApi();
      expect((await send("POST", "/set", { body: given })).json()).toEqual(invalidRequest(detail));
      expect(node.entries).toEqual([]);
    });
  }
});

describe("an idempotency key", () => {
  const retry = { headers: { "Idempotency-Key": "a b-1" } };
  test("is passed to the node, and a retry gets the first result", async () => {
    const { send, node } = testApi();
    const first = await send("PUT", "/v1/kv/k", { body: "v", ...retry });
    expect(node.seen("txn")[0]?.command.idempotencyKey).toBe("a b-1");
    await send("PUT", "/v1/kv/k", { body: "w" });
    const again = await send("PUT", "/v1/kv/k", { body: "v", ...retry });
    expect(again.text).toBe(first.text);
    expect(node.items.get("k")?.version).toBe(2);
  });
  test("that was used for a different request is rejected", async () => {
    const { send } = testApi();
    await send("PUT", "/v1/kv/k", { body: "v", ...retry });
    expect((await send("DELETE", "/v1/kv/k", retry)).json()).toEqual({
      type: "urn:balsa:problem:idempotency_mismatch",
      title: "Idempotency key used for another request",
      status: 422,
      detail: "this Idempotency-Key was already used for a different request",
      code: "idempotency_mismatch",
      retryable: false,
      outcome: "not_applied",
    });
  });
  test("has 1 to 128 bytes", async () => {
    const { send } = testApi();
    const put = (key: string) =>
      send("PUT", "/v1/kv/k", { body: "v", headers: { "Idempotency-Key": key } });
    expect((await put("x".repeat(128))).status).toBe(200);
    const detail = "Idempotency-Key must have 1 to 128 printable ASCII characters";
    for (const key of ["", "x".repeat(129), "é", "a\tb"]) {
      expect((await put(key)).json()).toEqual(invalidRequest(detail));
    }
  });
});

describe("a timeout", () => {
  const given = { "1ms": 1, "2s": 2_000, "60s": 60_000, "1m": 60_000, "60000ms": 60_000 };
  for (const [timeout, timeoutMs] of Object.entries(given)) {
    test(`of ${timeout} reaches the node`, async () => {
      const { send, node } = testApi();
      await send("PUT", `/v1/kv/k?timeout=${timeout}`, { body: "x" });
      await send("POST", `/set?timeout=${timeout}`, { body: '{"key":"k","value":1}' });
      await send("DELETE", `/v1/kv/k?timeout=${timeout}`);
      expect(node.seen("txn").map((request) => request.timeoutMs)).toEqual(
        Array(3).fill(timeoutMs),
      );
      await send("GET", `/get/k?timeout=${timeout}`);
      await send("GET", `/v1/kv?timeout=${timeout}`);
      expect(node.reads.map((request) => request.timeoutMs)).toEqual(Array(2).fill(timeoutMs));
    });
  }
  test("defaults to 5 s", async () => {
    const { send, node } = testApi();
    await send("DELETE", "/v1/kv/k");
    expect(node.seen("txn")[0]?.timeoutMs).toBe(5_000);
  });
  for (const timeout of ["0ms", "60001ms", "61s", "2", "-1s", "1,5s", "1h", "", "s", "01s"]) {
    test(`of ${timeout} is refused`, async () => {
      const { send, node } = testApi();
      const detail = "timeout must be from 1ms to 60s, such as 500ms or 2s";
      const response = await send("DELETE", `/v1/kv/k?timeout=${timeout}`);
      expect(response.json()).toEqual(invalidRequest(detail));
      expect(node.entries).toEqual([]);
    });
  }
});
