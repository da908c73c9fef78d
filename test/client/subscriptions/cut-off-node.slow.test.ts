/** Subscriptions leave a node without a leader, although new watches keep trying to move them. */
import { afterEach, expect, test } from "bun:test";
import { startBalsa, type TestBalsa } from "../../../src/simulation/testing";
import { shareAllStreams } from "../../support/client-tuning";

let balsa: TestBalsa;
afterEach(() => balsa.close());

/** A client whose streams are all at node 1. `serveVisitors` starts two watches a second. */
async function begin(onEvent = (_event) => {}) {
  balsa = await startBalsa({ nodes: 3 });
  const client = shareAllStreams(balsa.createClient({ onEvent }));
  const serveVisitors = async (seconds: number) => {
    for (let count = 0; count < 2 * seconds; count++) {
      const watch = client.watch({ key: "news", from: 1 });
      watch.next().catch(() => {});
      await balsa.advance(500);
    }
  };
  return { client, serveVisitors };
}

/** Each starts a subscription, and returns a change and a check that it has arrived. */
const SUBSCRIBERS = {
  async mirror(client) {
    const mirror = await client.mirror("m/");
    return { change: () => balsa.client.set("m/a", 1), hasArrived: () => mirror.has("a") };
  },
  async watch(client) {
    let hasArrived = false;
    const next = client.watch({ key: "a" }).next();
    next.then(() => (hasArrived = true)).catch(() => {});
    return { change: () => balsa.client.set("a", 1), hasArrived: () => hasArrived };
  },
  async observer(client) {
    const leaders = client.leaders("e");
    await leaders.next();
    let hasArrived = false;
    const next = leaders.next();
    next.then(() => (hasArrived = true)).catch(() => {});
    const lead = () => new Promise(() => {});
    const change = () => void balsa.client.elect("e", lead).catch(() => {});
    return { change, hasArrived: () => hasArrived };
  },
  async worker(client) {
    let hasArrived = false;
    await client.queue("q").work(() => (hasArrived = true));
    return { change: () => balsa.client.queue("q").add(1), hasArrived: () => hasArrived };
  },
  async candidate(client) {
    const { promise, resolve: change } = Promise.withResolvers<void>();
    balsa.client.elect("e", () => promise).catch(() => {});
    await balsa.advance(1_000);
    let hasArrived = false;
    client.elect("e", () => (hasArrived = true)).catch(() => {});
    return { change, hasArrived: () => hasArrived };
  },
};

test.each(Object.keys(SUBSCRIBERS))("leaves a cut-off node: %s", async (kind) => {
  const { client, serveVisitors } = await begin();
  const { change, hasArrived } = await SUBSCRIBERS[kind](client);
  await balsa.advance(1_000);
  balsa.isolate(1);
  await balsa.advance(3_000);
  await change();
  await serveVisitors(16);
  expect(hasArrived()).toBe(true);
});

test("without any leader, a mirror reconnects only once per idle timeout", async () => {
  let retries = 0;
  const { client, serveVisitors } = await begin(({ source, type }) => {
    if (source === "mirror" && type === "retrying") retries++;
  });
  const mirror = await client.mirror("m/");
  for (const id of [1, 2, 3]) balsa.isolate(id);
  await serveVisitors(40);
  expect(retries).toBe(2);
  balsa.heal();
  await mirror.waitFor((await balsa.client.set("m/a", 1)).revision);
});
