/** Registrations and leases report a refusal instead of disappearing silently. */
import { describe, expect, test } from "bun:test";
import { A, B, C, createClientFor, respondWith } from "../three-endpoints";

describe.each([
  [401, "unauthenticated", "the token has expired, or its account was removed"],
  [403, "forbidden", "the account has lost its rights"],
])("after %d %s", (status, code, cause) => {
  const denied = respondWith(status, code);
  const message = expect.stringContaining(cause);

  test("a registration aborts its signal with the cause, and stops at its end", async () => {
    const { client, network } = createClientFor(A, B, C);
    const registration = await network.settle(client.register("web/1", 1));
    for (const endpoint of [A, B]) network.script(endpoint, denied);
    network.script(C, "refused");
    await network.settle(network.passes(4_000));
    expect(registration.signal.reason).toMatchObject({ code, message });
    await expect(network.settle(registration.set(2))).rejects.toMatchObject({ code });
    await network.settle(registration.end());
    network.requests.length = 0;
    await network.settle(network.passes(30_000));
    expect(network.requests).toEqual([]);
  });

  test("a registration that cannot set its key again aborts its signal", async () => {
    const { client, network, node } = createClientFor(A);
    const registration = await network.settle(client.register("web/1", 1));
    await network.settle(client.leases.revoke(`${node.items.get("web/1").lease}`));
    const { api } = network.backend;
    network.script(A, (request) => (request.url.includes("/txn") ? denied() : api.handle(request)));
    await network.settle(network.passes(5_000));
    expect(registration.signal.reason).toMatchObject({ code, message });
    await network.settle(registration.end());
    expect((await network.settle(client.leases.list())).items).toEqual([]);
  });

  test("a registration comes back when the nodes accept it again", async () => {
    const { client, network, node } = createClientFor(A);
    const registration = await network.settle(client.register("web/1", 1));
    const { signal } = registration;
    await network.settle(client.leases.revoke(`${node.items.get("web/1").lease}`));
    network.script(A, denied);
    await network.settle(network.passes(8_000));
    expect(signal.reason).toMatchObject({ code, message });
    network.script(A, "up");
    await network.settle(network.passes(3_000));
    expect(node.items.has("web/1")).toBe(true);
    expect(registration.signal.aborted).toBe(false);
    await network.settle(registration.end());
    expect(node.items.has("web/1")).toBe(false);
    expect(registration.signal.aborted).toBe(true);
  });

  test("leases are lost at their next renewal, with the cause", async () => {
    const { client, network } = createClientFor(A, B);
    const leases = await network.settle(Promise.all([client.lease(), client.lease()]));
    for (const endpoint of [A, B]) network.script(endpoint, denied);
    await network.settle(network.passes(4_000));
    for (const { signal } of leases) {
      expect(signal.reason).toMatchObject({ code: "lease_not_found", message, cause: { code } });
    }
  });

  test("a registration survives a denial from only one node", async () => {
    const { client, network, node } = createClientFor(A, B);
    const registration = await network.settle(client.register("web/1", 1));
    network.script(A, denied);
    await network.settle(network.passes(20_000));
    expect(registration.signal.aborted).toBe(false);
    expect(node.items.has("web/1")).toBe(true);
    await network.settle(registration.end());
    expect(registration.signal.reason).toMatchObject({ code: "aborted" });
  });
});
