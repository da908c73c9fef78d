/** When virtual time passes in `balsa/testing`, and when it stands still. */
import { expect, jest, test } from "bun:test";
import { BalsaError, type ClientError } from "balsa";
import { startBalsa, type TestBalsa } from "balsa/testing";
import { EVENT_MS_MAX } from "../../support/timeouts";

/** Waits in real time until virtual time has stopped, which it must do within `virtualMsMax`. */
async function expectStandstill(balsa: TestBalsa, virtualMsMax: number): Promise<void> {
  const startedAt = balsa.now();
  for (let before = 0; before !== balsa.now(); await Bun.sleep(30)) {
    before = balsa.now();
    expect(before - startedAt).toBeLessThanOrEqual(virtualMsMax);
  }
}

test("calls complete in milliseconds of virtual time and throw the client's errors", async () => {
  await using balsa = await startBalsa();
  const startedAt = balsa.now();
  for (let n = 0; n < 20; n++) await balsa.client.set(`n/${n}`, n);
  expect(await Array.fromAsync(balsa.client.list({ prefix: "n/", pageSize: 3 }))).toHaveLength(20);
  expect(balsa.now() - startedAt).toBeLessThan(200);
  const error = await balsa.client.set("n/1", 0, { ifRevision: 0 }).catch((error) => error);
  expect(error).toBeInstanceOf(BalsaError);
});

test("advance expires a lease on time, and renews one that is kept alive", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  await client.set("kept", 1, { lease: (await client.lease({ ttlMs: 10_000 })).id });
  await client.set("left", 1, { lease: (await client.leases.grant(60_000)).lease });
  await balsa.advance(59_900);
  expect(await client.get("left")).not.toBeNull();
  await balsa.advance(1_000);
  expect(await client.get("left")).toBeNull();
  expect(await client.get("kept")).not.toBeNull();
});

test("time stands still with a watch, a held lock and a waiting candidate", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const change = client.watch({ key: "a" }).next();
  const [held, release] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  const work = () => {
    held.resolve();
    return release.promise;
  };
  const first = client.elect("boss", work, { ttlMs: 2_000 });
  await held.promise;
  const own = new (class Result {})();
  const second = balsa.createClient().elect("boss", () => own);
  await expectStandstill(balsa, 1_000);

  await client.set("a", 1);
  expect((await change).value?.events).toMatchObject([{ key: "a", value: 1 }]);
  release.resolve();
  await first;
  expect(await second).toBe(own);
});

test("time stops during an outage although background work keeps retrying", async () => {
  await using balsa = await startBalsa();
  for (const key of ["a", "b", "c"]) {
    await balsa.client.register(key, 1, { ttlMs: 2_000 });
    void balsa.client.watch({ key }).next();
  }
  await balsa.advance(100);
  balsa.kill(1);
  await expectStandstill(balsa, 15_000);
  await expect(balsa.client.get("a")).rejects.toMatchObject({ code: "unreachable" });
  await expect(balsa.client.lock("l", () => {})).rejects.toMatchObject({ code: "unreachable" });
});

test("a limited wait for a lock ends by itself, but outlasts a holder's real work", async () => {
  await using balsa = await startBalsa();
  const { client } = balsa;
  const inner = () => client.lock("l", () => "", { waitMs: 100 });
  expect(await client.lock("l", () => inner().catch(({ code }: ClientError) => code))).toBe(
    "lock_held",
  );
  const contend = (n: number) =>
    client.lock("l", () => Bun.sleep(20).then(() => n), { waitMs: 30_000 });
  expect(await Promise.all([1, 2, 3].map(contend))).toEqual([1, 2, 3]);
});

test("waiting for a mirror's next progress notification skips ahead", async () => {
  await using balsa = await startBalsa();
  const flags = await balsa.client.mirror("flags/");
  const { revision } = await balsa.client.set("other", 1);
  await flags.waitFor(revision);
  const tooLate = flags.waitFor(revision + 1, { timeoutMs: 120_000 });
  await expect(tooLate).rejects.toMatchObject({ code: "no_answer" });
});

test("a transaction can iterate over a listing", async () => {
  await using balsa = await startBalsa();
  await balsa.client.set("a", 1);
  const keys: string[] = [];
  await balsa.client.transact(async (tx) => {
    for await (const { key } of tx.list()) keys.push(key);
  });
  expect(keys).toEqual(["a"]);
});

test("works under fake timers", async () => {
  jest.useFakeTimers();
  try {
    await using balsa = await startBalsa();
    await balsa.client.set("a", 1);
    await balsa.advance(1_000);
    expect((await balsa.client.get("a"))?.value).toBe(1);
  } finally {
    jest.useRealTimers();
  }
});

test("rejects bad input and use after close", async () => {
  await expect(startBalsa({ nodes: 0 })).rejects.toThrow("from 1 to 7");
  await expect(startBalsa({ node: 3 } as object)).rejects.toThrow("no option node");
  const balsa = await startBalsa();
  await expect(balsa.advance(Number.NaN)).rejects.toThrow(RangeError);
  expect(() => balsa.kill(2)).toThrow("there is no node 2");
  const lease = await balsa.client.lease();
  await balsa.close();
  await balsa.close();
  await lease.end();
  await expect(balsa.client.get("a")).rejects.toThrow("closed");
  await expect(balsa.advance(1)).rejects.toThrow("closed");
});

test("expect(...).rejects does not wait for an unrelated real timer", async () => {
  const onTimeout = jest.fn();
  const timer = setTimeout(onTimeout, EVENT_MS_MAX);
  try {
    await using balsa = await startBalsa();
    await balsa.client.set("a", 1);
    balsa.kill(1);
    for (let call = 0; call < 5; call++) {
      await expect(balsa.client.get("a")).rejects.toMatchObject({ code: "unreachable" });
    }
    expect(onTimeout).not.toHaveBeenCalled();
  } finally {
    clearTimeout(timer);
  }
});

test("time does not skip ahead while updates wait for a function that does real work", async () => {
  await using balsa = await startBalsa({ nodes: 1 });
  let runs = 0;
  const add = async (count = 0) => {
    runs++;
    await Bun.sleep(1);
    return count + 1;
  };
  const counts = await Promise.all([1, 2, 3, 4].map(() => balsa.client.update<number>("n", add)));
  expect([counts, runs]).toEqual([[1, 2, 3, 4], 4]);
});

test("sleep waits for virtual time, also through idle time, and does not move it", async () => {
  await using balsa = await startBalsa();
  const { sleep } = balsa;
  const startedAt = balsa.now();
  const woken: [string, number][] = [];
  for (const [name, ms] of Object.entries({ day: 86_400_000, minute: 60_000, past: -5 })) {
    void sleep(ms, name).then((value) => woken.push([value, balsa.now() - startedAt]));
  }
  await expectStandstill(balsa, 100);
  await balsa.advance(2 * 86_400_000);
  expect(woken).toEqual([
    ["past", 1],
    ["minute", 60_000],
    ["day", 86_400_000],
  ]);
});

test("time stands still during an endless loop of short sleeps", async () => {
  await using balsa = await startBalsa();
  let turns = 0;
  void (async () => {
    for (; ; turns++) await balsa.sleep(10);
  })();
  await balsa.advance(1_005);
  expect(turns).toBe(100);
  await expectStandstill(balsa, 1_100);
});

test("sleep throws for an aborted signal, an invalid time and a closed cluster", async () => {
  await using balsa = await startBalsa();
  const stop = new AbortController();
  const sleep = () => balsa.sleep(1_000, undefined, { signal: stop.signal });
  const pending = sleep();
  stop.abort("shutdown");
  await expect(pending).rejects.toMatchObject({ name: "AbortError", cause: "shutdown" });
  await expect(sleep()).rejects.toMatchObject({ name: "AbortError", cause: "shutdown" });
  await expect(balsa.sleep(Number.NaN)).rejects.toThrow("sleep takes a number of milliseconds");
  await balsa.close();
  await expect(balsa.sleep(1)).rejects.toThrow("closed");
});

test("waiting for a job's result does not skip ahead of a handler's real work", async () => {
  await using balsa = await startBalsa();
  const queue = balsa.client.queue("mail");
  // The renewals of a short lease are timers that a request would skip ahead to.
  await queue.work(() => Bun.sleep(300).then(() => "sent"), { keepMs: 60_000, ttlMs: 2_000 });
  const { id } = await queue.add("ann");
  const [startedAt, realStartedAt] = [balsa.now(), performance.now()];
  expect(await queue.result(id)).toMatchObject({ result: "sent" });
  expect(balsa.now() - startedAt).toBeLessThan(performance.now() - realStartedAt + 500);
});
