import { expect, test } from "bun:test";
import { Mutex } from "../../../src/api/service/mutex";
import { startBalsa } from "../../../src/simulation/testing";
import { FakeClock } from "../../support/fake-clock";

test("a waiter whose timeout passes gives up its turn", async () => {
  const clock = new FakeClock();
  const mutex = new Mutex(clock);
  const [first, impatient, patient] = [100, 100, 500].map((timeoutMs) => mutex.lock(timeoutMs));
  clock.advance(200);
  mutex.unlock();
  expect([await first, await impatient, await patient, clock.pending]).toEqual([
    true,
    false,
    true,
    0,
  ]);
  mutex.unlock();
  expect(await mutex.lock(0)).toBe(true);
});

test("concurrent new accounts all succeed, with one entry each", async () => {
  await using balsa = await startBalsa({ nodes: 1 });
  const { client } = balsa;
  const lastIndex = async () => (await client.set("mark", 1)).index;
  const before = await lastIndex();
  await Promise.all(Array.from({ length: 60 }, (_, at) => client.accounts.add({ name: `a${at}` })));
  expect((await lastIndex()) - before).toBeWithin(61, 65);
});
