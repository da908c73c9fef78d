import { describe, expect, test } from "bun:test";
import { Value } from "@sinclair/typebox/value";
import {
  LeaseResponse,
  LeaseStatusResponse,
  LeasesResponse,
  LockBody,
  LockQueueResponse,
  LockResponse,
  RenewedResponse,
} from "../../../../src/api/rest/coordination/schemas";
import { testApi, transact } from "../test-api";

/** Requests take a few milliseconds of virtual time. */
const about = (ms) => expect.closeTo(ms, -2);

/** Sends a request, and checks the JSON response against a schema. */
function setup() {
  const { send, node, api } = testApi();
  const json = async (schema, method, path, body?, headers = {}) => {
    const response = await send(method, path, {
      headers,
      ...(body && { body: JSON.stringify(body) }),
    });
    const parsed = response.json();
    if (response.status === 200) expect([...Value.Errors(schema, parsed)]).toEqual([]);
    return parsed;
  };
  return { api, send, json, node };
}

describe("a lease", () => {
  test("deletes its keys when revoked, regardless of how they were set", async () => {
    const { send, json, node } = setup();
    const { lease, ttl_ms } = await json(LeaseResponse, "POST", "/v1/leases", { ttl: "30s" });
    expect(ttl_ms).toBe(30_000);
    const headers = { "content-type": "text/plain" };
    await send("PUT", `/v1/kv/a?lease=${lease}`, { body: "1", headers });
    await transact(send, { then: [{ set: "b", value: 2, lease }] });
    expect((await send("GET", "/v1/kv/b")).json()).toMatchObject({ value: 2, lease });
    node.run(10_000);
    const status = await json(LeaseStatusResponse, "GET", `/v1/leases/${lease}`);
    const keys = [{ key: "a" }, { key: "b" }];
    expect(status).toEqual({ lease, ttl_ms, expires_in_ms: about(20_000), key_count: 2, keys });
    await json(LeaseResponse, "PUT", `/v1/leases/${lease}`);
    const all = await json(LeasesResponse, "GET", "/v1/leases");
    expect(all).toMatchObject({
      items: [{ lease, expires_in_ms: about(30_000) }],
      next_after: null,
    });
    const held = { if: [{ key: "a", lease }], then: [{ set: "a", value: 1 }] };
    expect((await transact(send, held)).json()).toMatchObject({ succeeded: true });
    const free = { if: [{ key: "a", lease: "0" }] };
    expect((await transact(send, free)).json()).toMatchObject({ succeeded: true });
    const ended = await send("DELETE", `/v1/leases/${lease}`);
    expect(ended.json()).toEqual({ lease, deleted: 1 });
    expect([...node.items.keys()]).toEqual(["a"]);
  });

  test("may have an ID above 2^53", async () => {
    const { send, json, node } = setup();
    const [lease, next] = ["4611686018427387905", "4611686018427387906"];
    for (const id of [lease, next]) {
      await node.grant(5000, BigInt(id));
      await send("PUT", `/v1/kv/${id}?lease=${id}`, { body: "" });
    }
    const keys = [{ key: lease }];
    expect(await json(LeaseStatusResponse, "GET", `/v1/leases/${lease}`)).toMatchObject({ keys });
    const page = await json(LeasesResponse, "GET", `/v1/leases?after=${lease}`);
    expect(page.items).toMatchObject([{ lease: next }]);
    expect((await send("DELETE", `/v1/leases/${lease}`)).json()).toEqual({ lease, deleted: 1 });
    expect([...node.items.keys()]).toEqual([next]);
  });

  test("that does not exist is reported as not found", async () => {
    const { send } = setup();
    const gone = { status: 404, code: "lease_not_found" };
    for (const method of ["GET", "PUT", "DELETE"]) {
      expect((await send(method, "/v1/leases/7")).json()).toMatchObject(gone);
    }
    expect((await send("PUT", "/v1/kv/a?lease=7", { body: "" })).json()).toMatchObject(gone);
    for (const [path, body] of [
      ["/v1/leases", { ttl: "soon" }],
      ["/v1/leases", {}],
      ["/v1/txn", { then: [{ set: "a", value: 1, lease: 7 }] }],
      // A lease ID has at most 64 bits.
      ["/v1/locks/a", { lease: "18446744073709551616" }],
      ["/v1/leases/renew", { leases: ["7", "18446744073709551616"] }],
    ]) {
      const response = await send("POST", path, { body: JSON.stringify(body) });
      expect(response.json()).toMatchObject({ code: "invalid_request" });
    }
  });

  test("with an invalid TTL is rejected with an example of a valid one", async () => {
    const { send } = setup();
    for (const path of ["/v1/leases", "/v1/locks/a", "/v1/elections/a"]) {
      const response = await send("POST", path, { body: '{"ttl":"1y"}' });
      expect(response.json()).toMatchObject({ detail: expect.stringContaining("such as 500ms") });
    }
  });

  test("can be renewed in a batch while it exists", async () => {
    const { json, node } = setup();
    const grant = () => json(LeaseResponse, "POST", "/v1/leases", { ttl: "5s" });
    const [one, other] = [await grant(), await grant()];
    node.run(4_000);
    const leases = [one.lease, "99", other.lease];
    const renewed = await json(RenewedResponse, "POST", "/v1/leases/renew", { leases });
    expect(renewed).toEqual({ renewed: [one, other] });
    const all = await json(LeasesResponse, "GET", "/v1/leases");
    expect(all.items.map((lease) => lease.expires_in_ms)).toEqual([about(5_000), about(5_000)]);
  });

  test("is listed with pagination", async () => {
    const { json } = setup();
    for (const _ of "abc") await json(LeaseResponse, "POST", "/v1/leases", { ttl: "5s" });
    const first = await json(LeasesResponse, "GET", "/v1/leases?limit=2");
    expect(first.next_after).toBe(first.items[1].lease);
    const rest = await json(LeasesResponse, "GET", `/v1/leases?after=${first.next_after}`);
    expect([rest.items.length, rest.next_after]).toEqual([1, null]);
  });

  test("with long keys ends a page of the listing early", async () => {
    const { json, send } = setup();
    for (let count = 0; count < 6; count++) {
      const { lease } = await json(LeaseResponse, "POST", "/v1/leases", { ttl: "1h" });
      await transact(send, { then: [{ set: `${count}`.padEnd(1_000_000), value: 1, lease }] });
    }
    const first = await json(LeasesResponse, "GET", "/v1/leases");
    const rest = await json(LeasesResponse, "GET", `/v1/leases?after=${first.next_after}`);
    expect([first.items.length, rest.items.length, rest.next_after]).toEqual([5, 1, null]);
  });
});

describe("a lock", () => {
  test("has one holder, queues waiters, and is released by its token", async () => {
    const { send, json } = setup();
    const held = await json(LockResponse, "POST", "/v1/locks/jobs/nightly", LockBody.examples[0]);
    expect(held).toMatchObject({ name: "jobs/nightly", ttl_ms: 10_000 });
    const refused = await send("POST", "/v1/locks/jobs/nightly");
    const { key: holder, token } = held;
    expect(refused.json()).toMatchObject({ status: 409, code: "lock_held", holder, token });
    const next = json(LockResponse, "POST", "/v1/locks/jobs/nightly?wait=10s", {
      value: { n: 1.5 },
    });
    let queue = { waiting: [] };
    while (queue.waiting.length === 0) {
      queue = await json(LockQueueResponse, "GET", "/v1/locks/jobs/nightly");
    }
    expect(queue).toMatchObject({
      holder: { token, value: "worker-1" },
      waiting: [{ value: { n: 1.5 } }],
    });
    await send("DELETE", `/v1/locks/jobs/nightly?token=${token}`);
    expect((await next).token).toBeGreaterThan(token);
    const twice = await send("DELETE", `/v1/locks/jobs/nightly?token=${token}`);
    expect(twice.json()).toMatchObject({ status: 404 });
    const both = await send("POST", "/v1/locks/a", { body: '{"ttl":"5s","lease":"1"}' });
    expect(both.json()).toMatchObject({ detail: "body: set either ttl or lease, not both" });
  });

  test("used as an election publishes a value that others can observe", async () => {
    const { api, send, json } = setup();
    const headers = { accept: "text/event-stream" };
    const stream = await api.handle(new Request("http://localhost/v1/elections/e", { headers }));
    const reader = stream.body.getReader();
    const leader = async () => {
      for (;;) {
        const text = new TextDecoder().decode((await reader.read()).value);
        const [, data] = /event: leader\ndata: (.*)/.exec(text) ?? [];
        if (data !== undefined) return JSON.parse(data).leader;
      }
    };
    expect(await leader()).toBeNull();
    const { token } = await json(LockResponse, "POST", "/v1/elections/e", { value: "one" });
    expect(await leader()).toMatchObject({ token, value: "one" });
    const body = JSON.stringify({ token, value: "two" });
    expect((await send("PUT", "/v1/elections/e", { body })).status).toBe(200);
    expect(await leader()).toMatchObject({ token, value: "two" });
    expect((await send("GET", "/v1/elections/e")).json()).toMatchObject({
      leader: { value: "two" },
    });
    await send("DELETE", `/v1/elections/e?token=${token}`);
    expect(await leader()).toBeNull();
    await reader.cancel();
  });
});

test("durations in bodies and queries use the common syntax", async () => {
  const { send } = setup();
  const response = await send("POST", "/v1/leases?timeout=1.5+s", { body: '{"ttl":"1h 5m"}' });
  expect(response.json()).toMatchObject({ ttl_ms: 3_900_000 });
});
