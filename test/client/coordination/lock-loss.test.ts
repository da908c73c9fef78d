/** A holder is notified when its lock is lost, and cleanup does not delay a failed call. */
import { afterAll, describe, expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { testApi } from "../../api/rest/test-api";
import { until } from "../../support/until";
import { FakeNetwork, failure, fakeResponse, problem } from "../fake-network";

const A = "http://a:1";
const HOUR_MS = 3_600_000;

const aborted = (signal) =>
  new Promise((resolve) => {
    if (signal.aborted) resolve(null);
    signal.addEventListener("abort", resolve);
  });

describe("a holder's signal", () => {
  const { api, node } = testApi();
  const server = Bun.serve({ port: 0, hostname: "127.0.0.1", fetch: api.fetch });
  afterAll(() => server.stop(true));
  const client = createClient({ endpoints: [server.url.origin] });

  test.each([
    ["lock", "deleted at once", (key) => client.delete(key), 0],
    ["elect", "deleted later", (key) => client.delete(key), 1],
    ["lock", "overwritten without its lease", (key) => client.set(key, "data"), 1],
  ])("aborts when the key of %s is %s", async (kind, name, remove, watches) => {
    const work = async (_token, signal, key, lease) => {
      await until(() => node.watchCount === watches);
      expect(lease.remainingMs()).toBeGreaterThan(HOUR_MS / 2);
      await remove(key);
      await aborted(signal);
      expect(signal.reason.message).toContain(`${key} was deleted`);
      expect(lease.remainingMs()).toBe(0);
    };
    const held = client[kind](name, work, { ttlMs: HOUR_MS });
    await expect(held).rejects.toMatchObject({ code: "lease_not_found" });
    await until(() => node.watchCount === 0);
  });

  test.each([
    [401, "unauthenticated", /token/],
    [403, "forbidden", /right/],
  ])("aborts after a %d, and names the cause", async (status, code, cause) => {
    const network = new FakeNetwork();
    const client = createClient({ endpoints: [A], surroundings: network.surroundings });
    const work = (_token, signal) => {
      network.script(A, () => fakeResponse(status, problem(status, code)));
      return aborted(signal);
    };
    await expect(
      network.settle(client.elect("job", work, { ttlMs: HOUR_MS })),
    ).rejects.toMatchObject({
      code: "lease_not_found",
      message: expect.stringMatching(cause),
      cause: { code },
    });
    expect(network.now).toBeLessThan(5_000);
  });
});

describe.each(["refused", "frozen"])("when the node is %s after the grant", (outage) => {
  const ttlMs = 60_000;
  /** The node serves this many requests, and the signal aborts after a second. */
  function outageAfter(requests) {
    const network = new FakeNetwork();
    network.script(A, ...Array(requests).fill("up"), outage);
    const stop = new AbortController();
    network.surroundings.after(1_000, () => stop.abort());
    const client = createClient({ endpoints: [A], surroundings: network.surroundings });
    const codeOf = (call) => network.settle(call).catch((error) => error.code ?? error.message);
    return { client, codeOf, network, signal: stop.signal };
  }

  test.each(["lock", "elect", "register"])("%s returns soon after its abort", async (kind) => {
    const { client, codeOf, network, signal } = outageAfter(1);
    const second = kind === "register" ? "value" : () => {};
    expect(await codeOf(client[kind]("job", second, { signal, ttlMs }))).toBe("aborted");
    expect(network.now).toBeLessThanOrEqual(1_500);
  });

  test("a lock wait returns soon after waitMs", async () => {
    const { client, codeOf, network } = outageAfter(1);
    const code = await codeOf(client.lock("job", () => {}, { ttlMs, waitMs: 2_000 }));
    expect(["unreachable", "no_answer"]).toContain(code);
    expect(network.now).toBeLessThanOrEqual(5_500);
  });

  test("register returns soon after its timeout", async () => {
    const { client, codeOf, network } = outageAfter(1);
    const code = await codeOf(client.register("job", "value", { timeoutMs: 4_000, ttlMs }));
    expect(["unreachable", "no_answer"]).toContain(code);
    expect(network.now).toBeLessThanOrEqual(4_500);
  });

  test.each([
    ["returns on the abort", (_, signal) => aborted(signal).then(() => "done"), "done"],
    ["has returned before the abort", () => "done", "done"],
    ["throws", () => Promise.reject(failure("MINE")), "MINE"],
  ])("the release does not hold up work that %s", async (_, work, result) => {
    const { client, codeOf, network, signal } = outageAfter(2);
    expect(await codeOf(client.lock("job", work, { signal, ttlMs }))).toBe(result);
    expect(network.now).toBeLessThanOrEqual(1_500);
  });
});
