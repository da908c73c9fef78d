/** Leases that renew themselves, and keys that are registered with one. */
import { describe, expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { FakeNetwork, fakeResponse, problem } from "../fake-network";

const [A, B] = ["http://a:1", "http://b:2"];

const renewalsIn = ({ requests }) =>
  requests.filter((request) => / (PUT \/v1\/leases\/|POST \/v1\/leases\/renew)/.test(request));

describe("a lease", () => {
  const begin = async (ttlMs = 9_000) => {
    const network = new FakeNetwork();
    const { surroundings } = network;
    const client = createClient({ endpoints: [A, B], surroundings });
    const lease = await network.settle(client.lease({ ttlMs }));
    const after = (ms) => new Promise((resolve) => surroundings.after(ms, resolve));
    return { client, lease, network, passes: (ms) => network.settle(after(ms)) };
  };

  test("renews itself until it is revoked, which deletes its keys", async () => {
    const { client, lease, network, passes } = await begin();
    await network.settle(client.set("a", { at: 1 }, { lease: lease.id }));
    await network.settle(client.set("b", "text", { lease: lease.id }));
    expect((await network.settle(client.get("a")))?.lease).toBe(lease.id);
    await passes(30_500);
    expect(renewalsIn(network)).toHaveLength(10);
    expect(lease.signal.aborted).toBe(false);
    await network.settle(lease.end());
    expect(lease.signal.aborted).toBe(true);
    expect(network.backend.node.items.size).toBe(0);
  });

  test("ends without an error if the response to its revocation is lost", async () => {
    const { client, network } = await begin();
    const registration = await network.settle(client.register("a", "up"));
    network.script(A, "answer lost");
    await network.settle(registration.end());
    expect(network.requests.filter((request) => request.includes("DELETE"))).toHaveLength(2);
    expect(network.backend.node.items.size).toBe(0);
  });

  test("is reported lost shortly before it expires if no node responds", async () => {
    const { lease, network, passes } = await begin();
    await passes(2_900);
    for (const endpoint of [A, B]) network.script(endpoint, "refused");
    await passes(5_000);
    expect(lease.signal.aborted).toBe(false);
    await passes(1_000);
    expect(lease.signal.reason).toMatchObject({ code: "lease_not_found" });
  });

  test("is renewed in a batch with the client's other leases", async () => {
    const { client, lease, network, passes } = await begin();
    const granting = Array.from({ length: 20 }, () => client.lease({ ttlMs: 9_000 }));
    const others = await network.settle(Promise.all(granting));
    await passes(10_000);
    expect(renewalsIn(network)).toHaveLength(3);
    expect([lease, ...others].some(({ signal }) => signal.aborted)).toBe(false);
  });

  test("is renewed individually if the node rejects the batch", async () => {
    const { lease, network, passes } = await begin();
    for (const [status, code] of [
      [405, "method_not_allowed"],
      [403, "forbidden"],
    ]) {
      for (const endpoint of [A, B]) {
        network.script(endpoint, (request) =>
          request.method === "POST"
            ? fakeResponse(status, problem(status, code))
            : network.backend.api.handle(request),
        );
      }
      network.requests.length = 0;
      await passes(10_000);
      expect(renewalsIn(network).filter((request) => request.includes("PUT"))).toHaveLength(3);
      expect(lease.signal.aborted).toBe(false);
    }
  });

  test("can have a TTL of a month", async () => {
    const { client, network } = await begin();
    const ttl_ms = 30 * 86_400_000;
    expect(await network.settle(client.leases.grant(ttl_ms))).toMatchObject({ ttl_ms });
  });

  test("is lost immediately on lease_not_found", async () => {
    const { client, lease, network, passes } = await begin();
    await network.settle(client.leases.revoke(lease.id));
    await passes(3_100);
    expect(lease.signal.reason).toMatchObject({ code: "lease_not_found" });
  });
});

describe("a registration", () => {
  const begin = async () => {
    const network = new FakeNetwork();
    const client = createClient({ endpoints: [A], surroundings: network.surroundings });
    const registration = await network.settle(client.register("web/1", { port: 80 }));
    return { client, network, registration, node: network.backend.node };
  };

  test("survives an outage", async () => {
    const { client, network, node, registration } = await begin();
    const lease = node.items.get("web/1").lease;
    network.script(A, "refused");
    await network.settle(network.passes(12_000));
    network.script(A, "up");
    network.requests.length = 0;
    await network.settle(network.passes(2_000));
    expect(renewalsIn(network)).not.toBeEmpty();
    await network.settle(registration.set({ port: 81 }));
    expect(await network.settle(client.get("web/1"))).toMatchObject({
      value: { port: 81 },
      lease: `${lease}`,
    });
    await network.settle(registration.end());
    expect(node.items.size).toBe(0);
    await network.settle(network.passes(5_000));
    expect(node.items.size).toBe(0);
  });

  test("is restored after its lease expires during a process suspension", async () => {
    const { client, network, node, registration } = await begin();
    const endLease = async () => {
      const [{ lease }] = (await network.settle(client.leases.list())).items;
      await network.settle(client.leases.revoke(lease));
      expect(node.items.size).toBe(0);
    };
    await endLease();
    await network.settle(network.passes(5_000));
    expect(node.items.get("web/1")).toMatchObject({ version: 1 });
    await endLease();
    await network.settle(registration.set("new"));
    expect((await network.settle(client.get("web/1")))?.value).toBe("new");
    await network.settle(registration.end());
    expect(node.items.size).toBe(0);
  });

  test.each([
    ["the client", Number.NaN],
    ["a node", "x".repeat(1_100_000)],
  ])("comes back with its last value after %s has refused another", async (_, port) => {
    const { client, network, node, registration } = await begin();
    const value: { port: number | string } = { port: 81 };
    const sets = [registration.set(value), registration.set(Object.assign(value, { port }))];
    const outcomes = await network.settle(Promise.allSettled(sets));
    await network.settle(client.leases.revoke(`${node.items.get("web/1").lease}`));
    await network.settle(network.passes(5_000));
    expect(await network.settle(client.get("web/1"))).toMatchObject({ value: { port: 81 } });
    expect(outcomes.map(({ status }) => status)).toEqual(["fulfilled", "rejected"]);
    await network.settle(registration.end());
  });

  test("end returns within its timeout while an update hangs", async () => {
    const { network, registration } = await begin();
    network.script(A, "frozen");
    const set = registration.set({ port: 81 });
    await network.settle(network.passes(100));
    await network.settle(Promise.allSettled([set, registration.end({ timeoutMs: 500 })]));
    expect(network.now).toBeLessThanOrEqual(600);
  });

  test("counts the wait for earlier sets toward the timeout, and keeps their order", async () => {
    const { client, network, registration } = await begin();
    network.script(A, "refused");
    const startedAtMs = network.now;
    const first = registration.set(1);
    const second = registration.set(2, { timeoutMs: 1_000 }).catch((error) => error);
    const third = registration.set(3, { signal: AbortSignal.abort() }).catch((error) => error);
    const last = registration.set(4);
    expect(await network.settle(Promise.all([second, third]))).toMatchObject([
      { code: "timeout", facts: { outcome: "not_applied" } },
      { code: "aborted", facts: { outcome: "not_applied" } },
    ]);
    expect(network.now - startedAtMs).toBe(1_000);
    network.script(A, "up");
    await network.settle(Promise.all([first, last]));
    expect(await network.settle(client.get("web/1"))).toMatchObject({ value: 4 });
  });

  test("leaves no state behind if it is rejected", async () => {
    const { client, network } = await begin();
    for (const [key, value] of Object.entries({ a: () => 1, ".": 1 })) {
      const refused = network.settle(client.register(key, value));
      await expect(refused).rejects.toMatchObject({ code: "invalid_request" });
    }
    expect((await network.settle(client.leases.list())).items).toHaveLength(1);
  });
});
