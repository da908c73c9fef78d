/** `advance` skips idle time, and the application cannot tell. */
import { expect, spyOn, test } from "bun:test";
import { startBalsa, type TestBalsa } from "balsa/testing";

const MINUTE_MS = 60_000;
const HOUR_MS = 60 * MINUTE_MS;
const YEAR_MS = 365 * 24 * HOUR_MS;
/** Two runs draw different network delays, which add up to less than this. */
const JITTER_MS = 25;

/** Runs `scenario` with and without skips, and expects the same times from both. */
async function expectSameTimes(
  seed: number,
  scenario: (balsa: TestBalsa) => Promise<readonly number[]>,
): Promise<void> {
  const run = async (skips: boolean) => {
    await using balsa = await startBalsa({ nodes: 3, seed });
    const { clock } = balsa.cluster;
    using suspend = spyOn(clock, "suspend");
    // An event that is always near leaves no time to skip.
    const tick = () => clock.schedule(10_000, tick);
    if (!skips) tick();
    const times = await scenario(balsa);
    expect(suspend.mock.calls.length > 0).toBe(skips);
    return times;
  };
  const [skipped, full] = [await run(true), await run(false)];
  expect(skipped).toHaveLength(full.length);
  for (const [at, ms] of full.entries()) {
    expect(skipped[at]).toBeWithin(ms - JITTER_MS, ms + JITTER_MS);
  }
}

/** Returns how long it takes until a node other than `old` leads. */
async function electionMs(balsa: TestBalsa, old: number): Promise<number> {
  const startedAt = balsa.now();
  while (balsa.leader === old || balsa.leader === null) await balsa.advance(5);
  return balsa.now() - startedAt;
}

test.each([1, 3])("an idle year on %d nodes runs few events and expires a key", async (nodes) => {
  await using balsa = await startBalsa({ nodes });
  const { client, cluster, leader } = balsa;
  await client.set("a", 1, { ttlMs: YEAR_MS });
  const [startedAt, { fired }] = [balsa.now(), cluster.clock];
  await balsa.advance(YEAR_MS - 1_000);
  expect(balsa.now() - startedAt).toBe(YEAR_MS - 1_000);
  expect(cluster.clock.fired - fired).toBeLessThan(3_000);
  expect((await client.get("a"))?.expires_in_ms).toBeWithin(1_000 - JITTER_MS, 1_500);
  await balsa.advance(1_100);
  expect([await client.get("a"), balsa.leader]).toEqual([null, leader]);
});

test("keys and leases expire at the same times", () =>
  expectSameTimes(1, async (balsa) => {
    const { client } = balsa;
    await client.set("key", 1, { ttlMs: 70_100 });
    await client.set("leased", 1, { lease: (await client.leases.grant(140_100)).lease });
    const changedAt = new Map<number, number>();
    balsa.cluster.observe({
      onApplied: ({ running }) => {
        const revision = running?.projection.revision ?? 0;
        if (!changedAt.has(revision)) changedAt.set(revision, balsa.now());
      },
    });
    await balsa.advance(150_000);
    expect([await client.get("key"), await client.get("leased")]).toEqual([null, null]);
    return [...changedAt.values()].slice(-2);
  }));

test.each([
  ["kill", "after", 0],
  ["kill", "during", HOUR_MS],
  ["isolate", "after", 0],
  ["isolate", "during", HOUR_MS],
] as const)("a failover by %s takes as long %s a long advance", (fault, _, restMs) =>
  expectSameTimes(4, async (balsa) => {
    await balsa.client.set("a", 1, { ttlMs: HOUR_MS });
    void balsa.advance(MINUTE_MS + restMs);
    await balsa.advance(MINUTE_MS);
    const { cluster } = balsa;
    // A cut link breaks after a random time, which differs between the runs. Let the timers decide.
    cluster.network.faults = { ...cluster.network.faults, silenceMsMax: YEAR_MS };
    const old = balsa.leader ?? 0;
    balsa[fault](old);
    const ms = await electionMs(balsa, old);
    return [ms, (cluster.leader()?.running?.actor.parts.time.timeMs ?? 0) - balsa.now()];
  }),
);

test("every node's state is as fresh after a skip", () =>
  expectSameTimes(3, async (balsa) => {
    await balsa.advance(MINUTE_MS + 200);
    return balsa.cluster.nodes.map(
      ({ running }) => running?.actor.parts.rounds.stalenessMs(running.actor.appliedIndex) ?? NaN,
    );
  }));

test("killing all nodes after a skip adds at most 45 s to a TTL", async () => {
  await using balsa = await startBalsa({ nodes: 3 });
  await balsa.client.set("a", 1, { ttlMs: 2 * HOUR_MS });
  await balsa.advance(HOUR_MS);
  for (const id of [1, 2, 3]) balsa.kill(id);
  balsa.restart();
  expect((await balsa.client.get("a"))?.expires_in_ms).toBeWithin(
    HOUR_MS - 5_000,
    HOUR_MS + 45_000,
  );
});

test("history is compacted after an hour", async () => {
  await using balsa = await startBalsa();
  const { revision } = await balsa.client.set("a", 1);
  await balsa.client.set("a", 2);
  await balsa.advance(HOUR_MS - MINUTE_MS);
  expect((await balsa.client.get("a", { revision }))?.value).toBe(1);
  await balsa.advance(3 * MINUTE_MS);
  await expect(balsa.client.get("a", { revision })).rejects.toMatchObject({ code: "compacted" });
});

test("a client renews a long lease between skips, and loses it after a crash", async () => {
  await using balsa = await startBalsa();
  const holder = balsa.createClient();
  await holder.set("a", 1, { lease: (await holder.lease({ ttlMs: HOUR_MS })).id });
  await balsa.advance(2 * HOUR_MS);
  balsa.crash(holder);
  expect(await balsa.client.get("a")).not.toBeNull();
  await balsa.advance(HOUR_MS + 1_000);
  expect(await balsa.client.get("a")).toBeNull();
});

test.each<[string, (balsa: TestBalsa, follower: number) => unknown]>([
  ["a watch is open", ({ client }) => client.watch({ key: "a" }).next()],
  ["a node is down", (balsa, follower) => balsa.kill(follower)],
  ["a node is isolated", (balsa, follower) => balsa.isolate(follower)],
])("no time is skipped while %s", async (_, begin) => {
  await using balsa = await startBalsa({ nodes: 3 });
  using suspend = spyOn(balsa.cluster.clock, "suspend");
  begin(balsa, balsa.leader === 1 ? 2 : 1);
  await balsa.advance(MINUTE_MS);
  expect(suspend).not.toHaveBeenCalled();
});

test("the seed determines a run with skips", async () => {
  const run = async (seed: number) => {
    await using balsa = await startBalsa({ nodes: 3, seed });
    await balsa.advance(HOUR_MS);
    await balsa.killLeader();
    await balsa.client.set("a", 1);
    return [balsa.leader, balsa.now(), balsa.cluster.clock.fired];
  };
  expect(await run(7)).toEqual(await run(7));
});
