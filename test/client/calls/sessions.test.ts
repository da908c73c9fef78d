/** The client writes through sessions, and every key that it reports stays safe to retry. */
import { describe, expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { tuneSessions } from "../../support/client-tuning";
import { FakeNetwork, fakeResponse, problem } from "../fake-network";
import { A, B } from "../three-endpoints";

const SESSION_KEY = /^bs1-\d+-[\w-]{11}\.\d+\.\d+$/;

function start(sessionTuning = {}, backendOptions = {}) {
  const network = Object.assign(new FakeNetwork(), { backendOptions });
  const { surroundings } = network;
  const newClient = () =>
    tuneSessions(createClient({ endpoints: [A, B], surroundings }), sessionTuning);
  const client = newClient();
  const { projection } = network.backend.node.simulated.running;
  /** Also waits for a session that is being opened. */
  const write = async (count = 1) => {
    for (let left = count; left > 0; left--) await network.settle(client.set("other", left));
    await network.settle(network.passes(1));
  };
  const opened = () => network.requests.filter((line) => line.includes("/v1/sessions")).length;
  const lastKey = () => network.keysSent.findLast((key) => key !== null);
  const failureOf = (call) => network.settle(call).then(expect.unreachable, (error) => error);
  return { client, failureOf, lastKey, network, newClient, opened, projection, write };
}

async function startSession(sessionTuning = {}) {
  const rig = start({ writesBeforeOpening: 1, ...sessionTuning });
  await rig.write();
  return rig;
}

describe("opening a session", () => {
  test("happens after 16 writes, and later writes add nothing to the cluster", async () => {
    const { lastKey, opened, projection, write } = start();
    await write(15);
    expect(opened()).toBe(0);
    await write();
    await write(30);
    expect(lastKey()).toMatch(SESSION_KEY);
    expect(opened()).toBe(1);
    expect([projection.cachedResultCount, projection.sessionResultCount]).toEqual([16, 1]);
  });

  test("does not delay writes", async () => {
    const { client, network, opened } = start({ writesBeforeOpening: 1 });
    network.script(A, "up", "frozen", "up");
    await network.settle(client.set("name", 1));
    expect(await network.settle(client.set("name", 2))).toMatchObject({ revision: 2 });
    expect([opened(), network.now]).toEqual([1, 0]);
  });

  test("is retried only every ten seconds where the route does not exist", async () => {
    const { lastKey, network, opened, write } = start({ writesBeforeOpening: 1 });
    network.script(A, "up", () => fakeResponse(404, problem(404, "not_found")), "up");
    await write(5);
    expect([opened(), lastKey()]).toEqual([1, "key-5"]);
    network.stop(10_000);
    await write(3);
    expect([opened(), lastKey()]).toEqual([2, expect.stringMatching(SESSION_KEY)]);
  });

  test("is repeated when the concurrent writes exceed the slots", async () => {
    const { client, network, projection } = await startSession({ slotsMax: 2 });
    const burst = async () => {
      await network.settle(Promise.all([1, 2, 3, 4].map((value) => client.set("name", value))));
      await network.settle(network.passes(1));
    };
    await burst();
    const ordinary = projection.cachedResultCount;
    await burst();
    expect([projection.cachedResultCount, projection.sessionResultCount]).toEqual([ordinary, 4]);
  });
});

describe("a write in a session", () => {
  test("is applied once although its response is lost", async () => {
    const { client, network } = await startSession();
    network.script(A, "answer lost");
    expect(await network.settle(client.set("name", 1))).toMatchObject({ revision: 2 });
    const [first, second] = network.keysSent.slice(-2);
    expect([first, second]).toEqual([expect.stringMatching(SESSION_KEY), first]);
  });

  test("can be a transaction, a delete, a lease or a registration", async () => {
    const { client, network, projection } = await startSession();
    await network.settle(client.txn({ else: [{ set: "name", value: 1 }] }));
    await network.settle(client.delete("other"));
    const registration = await network.settle(client.register("service", 1));
    expect([projection.cachedResultCount, projection.sessionResultCount]).toEqual([1, 1]);
    await network.settle(registration.end());
  });

  test("uses the caller's idempotency key if there is one", async () => {
    const { client, lastKey, network } = await startSession();
    await network.settle(client.set("name", 1, { idempotencyKey: "order-17" }));
    expect(lastKey()).toBe("order-17");
  });

  for (const loss of ["answer lost", "request lost"]) {
    test(`can be completed by another client after many later writes (${loss})`, async () => {
      const { client, failureOf, network, newClient, projection, write } = await startSession();
      network.script(A, loss, "up");
      const { facts } = await failureOf(client.set("name", 1, { timeoutMs: 200 }));
      expect(facts.outcome).toBe("unknown");
      expect(facts.idempotencyKey).toMatch(SESSION_KEY);
      await write(20);
      await network.settle(newClient().set("name", 1, { idempotencyKey: facts.idempotencyKey }));
      expect(await network.settle(client.get("name"))).toMatchObject({ version: 1 });
      expect([projection.sessionCount, projection.sessionResultCount]).toEqual([1, 2]);
    });
  }

  test("frees its slot after a failed condition, and reports a key that is safe", async () => {
    const { client, failureOf, network, projection, write } = await startSession();
    const { code, facts } = await failureOf(client.set("other", 1, { ifRevision: 0 }));
    expect([code, facts.currentRevision]).toEqual(["precondition_failed", 1]);
    await write();
    expect(projection.sessionResultCount).toBe(1);
    await network.settle(client.delete("other"));
    const retry = { ifRevision: 0, idempotencyKey: facts.idempotencyKey };
    const first = await network.settle(client.set("other", 1, retry));
    expect(await network.settle(client.set("other", 1, retry))).toEqual(first);
  });

  test("avoids a session that might expire within ten minutes", async () => {
    const { lastKey, network, write } = await startSession();
    network.stop(299_000);
    await write();
    expect(lastKey()).toMatch(SESSION_KEY);
    network.stop(300_000);
    await write();
    expect(lastKey()).toBe("key-2");
  });

  test("avoids a session that only transactions without writes have used since", async () => {
    const { client, lastKey, network, write } = await startSession();
    network.stop(299_000);
    await network.settle(client.txn({ then: [{ get: "a" }] }));
    expect(lastKey()).toMatch(SESSION_KEY);
    network.stop(2_000);
    await write();
    expect(lastKey()).toBe("key-2");
  });
});

describe("after its session has expired", () => {
  test("a write that was never sent before succeeds with a new key", async () => {
    const { client, network, projection } = await startSession();
    projection.state.sessions.clear();
    expect(await network.settle(client.set("name", 1))).toMatchObject({ revision: 2 });
  });

  test("a write that may have been applied has an unknown outcome", async () => {
    const { client, failureOf, network, projection } = await startSession();
    network.script(A, "answer lost");
    network.script(B, (request) => {
      projection.state.sessions.clear();
      return network.backend.api.handle(request);
    });
    const { code, facts } = await failureOf(client.set("name", 1));
    expect([code, facts.outcome, projection.revision]).toEqual(["outcome_unknown", "unknown", 2]);
    const retry = await failureOf(client.set("name", 1, { idempotencyKey: facts.idempotencyKey }));
    expect(retry).toMatchObject({ code: "session_expired", facts: { outcome: "unknown" } });
    expect([retry.facts.status, projection.revision]).toEqual([422, 2]);
  });
});
