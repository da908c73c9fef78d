/** The faults that `balsa/testing` can inject. */
import { expect, spyOn, test } from "bun:test";
import { startBalsa } from "balsa/testing";

const SEEDS = [1, 2, 3];

test.each(SEEDS)("calls and watches continue after the leader is killed, seed %d", async (seed) => {
  await using balsa = await startBalsa({ nodes: 3, seed });
  const { revision } = await balsa.client.set("a", 0);
  const changes = balsa.createClient().watch({ key: "a", from: revision + 1 });
  for (let round = 1; round <= 3; round++) {
    const change = changes.next();
    const killed = await balsa.killLeader();
    await balsa.client.set("a", round);
    expect(balsa.leader).not.toBe(killed);
    expect((await change).value?.events).toMatchObject([{ value: round }]);
    balsa.restart();
  }
});

test.each(SEEDS)("the majority replaces an isolated leader, seed %d", async (seed) => {
  await using balsa = await startBalsa({ nodes: 3, seed });
  const old = balsa.leader ?? 0;
  balsa.isolate(old);
  await balsa.client.set("a", 1);
  expect(balsa.leader).not.toBe(old);
  balsa.isolate(balsa.leader ?? 0);
  await expect(balsa.client.set("b", 1)).rejects.toMatchObject({ name: "BalsaError" });
  balsa.heal();
  expect((await balsa.client.get("a"))?.value).toBe(1);
});

test("a single node restarts with its data", async () => {
  await using balsa = await startBalsa();
  await balsa.client.set("a", 1);
  balsa.restart(1);
  const restartedAt = balsa.now();
  expect((await balsa.client.get("a"))?.value).toBe(1);
  expect(balsa.now() - restartedAt).toBeLessThan(1_000);
});

test("a TTL continues after a single node restarts", async () => {
  await using balsa = await startBalsa();
  await balsa.client.set("a", 1, { ttlMs: 30_000 });
  await balsa.advance(10_000);
  balsa.restart(1);
  expect((await balsa.client.get("a"))?.expires_in_ms).toBeWithin(19_000, 20_001);
});

test.each(["crash", "disconnect"] as const)("a lock passes on after a %s", async (fault) => {
  await using balsa = await startBalsa();
  const holder = balsa.createClient();
  const held = Promise.withResolvers<AbortSignal>();
  void holder.lock("l", (_, signal) => new Promise(() => held.resolve(signal)));
  const signal = await held.promise;
  balsa[fault](holder);
  const next = balsa.client.lock("l", () => "acquired");
  await balsa.advance(11_000);
  expect(await next).toBe("acquired");
  expect(signal.aborted).toBe(fault === "disconnect");
});

test("the seed determines the run", async () => {
  const run = async (seed: number) => {
    await using balsa = await startBalsa({ nodes: 3, seed });
    const killed = await balsa.killLeader();
    await balsa.client.set("a", 1);
    return [killed, balsa.leader, balsa.now()];
  };
  expect(await run(7)).toEqual(await run(7));
  expect(await run(8)).not.toEqual(await run(7));
});

test("logs the error that stops a node, and nothing for a killed node", async () => {
  await using balsa = await startBalsa({ nodes: 3 });
  using logged = spyOn(console, "error").mockImplementation(() => {});
  const error = new Error("a bug");
  balsa.kill(1);
  balsa.cluster.node(2).process.run(() => {
    throw error;
  });
  expect(logged.mock.calls).toEqual([["balsa/testing: node 2 failed:", error]]);
});

test("a key with a TTL above 12 s outlasts a failover", async () => {
  await using balsa = await startBalsa({ nodes: 3 });
  await balsa.client.set("code", 1234, { ttlMs: 15_000 });
  await balsa.killLeader();
  expect(await balsa.client.get("code")).not.toBeNull();
});
