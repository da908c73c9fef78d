/** Elections that rejoin, and the events of leases, registrations and watches. */
import { afterEach, describe, expect, test } from "bun:test";
import type { ClientEvent } from "../../src/client";
import { startBalsa, type TestBalsa } from "../../src/simulation/testing";

let balsa: TestBalsa;
afterEach(() => balsa.close());

async function begin() {
  balsa = await startBalsa();
  const events: ClientEvent[] = [];
  const onEvent = (event: ClientEvent) => void events.push(event);
  /** The types of one source's events, without immediate repetitions. */
  const typesOf = (wanted: string) =>
    events
      .flatMap(({ source, type }) => (source === wanted ? [type] : []))
      .filter((type, index, all) => type !== all[index - 1]);
  const own = balsa.createClient({ onEvent });
  const outage = async (ms: number) => {
    balsa.disconnect(own);
    await balsa.advance(ms);
    balsa.heal();
    await balsa.advance(5000);
  };
  return { events, onEvent, outage, own, typesOf };
}

const untilAborted = (signal: AbortSignal) =>
  new Promise((resolve) => signal.addEventListener("abort", resolve));

describe("an election with rejoin", () => {
  test.each(["returns", "throws"])("leads again after an outage if its work %s", async (end) => {
    const { outage, own, typesOf } = await begin();
    const tokens: number[] = [];
    const lead = async (token: number, signal: AbortSignal) => {
      if (tokens.push(token) === 2) return "done";
      await untilAborted(signal);
      if (end === "throws") throw new DOMException("aborted", "AbortError");
      return "too late";
    };
    const result = own.elect("e", lead, { rejoin: true, ttlMs: 2000 });
    await balsa.advance(500);
    await outage(15_000);
    expect(await result).toBe("done");
    expect(tokens[1]).toBeGreaterThan(tokens[0]);
    expect(typesOf("election")).toEqual(["elected", "lost", "retrying", "elected"]);
  });

  test("throws an error of its work, even one about another lease", async () => {
    const { own, typesOf } = await begin();
    const result = own.elect("e", () => own.leases.renew("999"), { rejoin: true });
    await expect(result).rejects.toMatchObject({ code: "lease_not_found" });
    expect(typesOf("election")).toEqual(["elected"]);
  });

  test("ends when its signal is aborted", async () => {
    const { own } = await begin();
    const stop = new AbortController();
    let terms = 0;
    const lead = (_: number, signal: AbortSignal) => untilAborted(signal).then(() => ++terms);
    const result = own.elect("e", lead, { rejoin: true, signal: stop.signal });
    await balsa.advance(500);
    stop.abort();
    expect(await result).toBe(1);
  });

  test("is not available for a lock", async () => {
    const { own } = await begin();
    await expect(own.lock("l", () => {}, { rejoin: true })).rejects.toThrow('no option "rejoin"');
  });
});

test("a lease reports its renewals and its loss, but not its end", async () => {
  const { events, onEvent, outage, own, typesOf } = await begin();
  await (await own.lease()).end();
  // A listener of both the client and the call gets each event once.
  const { id } = await own.lease({ ttlMs: 3000, onEvent });
  await balsa.advance(1500);
  expect(events).toMatchObject([{ source: "lease", type: "renewed", name: id }]);
  await outage(4000);
  expect(typesOf("lease")).toEqual(["renewed", "retrying", "lost"]);
  expect(events.at(-1)).toMatchObject({ error: { code: "lease_not_found" } });
});

test("a registration reports that it was lost and set again", async () => {
  const { outage, own, typesOf } = await begin();
  const registration = await own.register("web/1", 1, { ttlMs: 2000 });
  await outage(5000);
  await registration.end();
  await balsa.advance(100);
  expect(typesOf("registration")).toEqual(["registered", "lost", "registered"]);
});

test("a watch reports a broken connection to onEvent and to onLost", async () => {
  const { events, own } = await begin();
  const reasons: string[] = [];
  void own.watch({ key: "a", onLost: (reason) => reasons.push(reason) }).next();
  await balsa.advance(100);
  balsa.restart(1);
  await balsa.advance(3000);
  expect(reasons).not.toBeEmpty();
  expect(events).toMatchObject(reasons.map((message) => ({ source: "watch", message })));
});
