/** The slow cases of `lock-loss.test.ts`. */
import { afterAll, describe, expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { testApi } from "../../api/rest/test-api";
import { until } from "../../support/until";

const HOUR_MS = 3_600_000;
const POLL_MS = 10_000;
const aborted = (signal) =>
  new Promise((resolve) => {
    if (signal.aborted) resolve(null);
    signal.addEventListener("abort", resolve);
  });

describe("a holder's signal", () => {
  const { api, node } = testApi();
  const server = Bun.serve({ port: 0, hostname: "127.0.0.1", fetch: api.fetch });
  afterAll(() => server.stop(true));

  test.each([
    ["watches all of them on a shared stream", true, 40],
    ["polls some of them if a proxy blocks shared streams", false, 32],
  ])("aborts when the client holds many locks and %s", async (_, hasRoute, watches) => {
    const send = (url, init) =>
      fetch(hasRoute ? url : url.replace("/v1/streams", "/v1/unknown"), init);
    // The test ends the pauses between polls early, so that the TTL can be long.
    const polls = new Set();
    const after = (delayMs, callback) => {
      const cancel = () => {
        polls.delete(fire);
        clearTimeout(timer);
      };
      const fire = () => {
        cancel();
        callback();
      };
      const timer = setTimeout(fire, delayMs);
      if (delayMs === POLL_MS) polls.add(fire);
      return cancel;
    };
    const surroundings = { after, fetch: send };
    const client = createClient({ endpoints: [server.url.origin], surroundings });
    let holders = 0;
    const work = (_token, signal) => {
      holders++;
      return aborted(signal);
    };
    const locks = Array.from({ length: 40 }, (_, n) =>
      client.lock(`many/${n}`, work, { ttlMs: HOUR_MS }).catch(({ message }) => message),
    );
    await until(() => holders === 40 && node.watchCount === watches && polls.size === 40 - watches);
    const waiting = [...polls];
    await client.txn({ then: [{ delete_prefix: "many/" }] });
    for (const fire of waiting) if (polls.has(fire)) fire();
    for (const message of await Promise.all(locks)) expect(message).toContain("was deleted");
    await until(() => node.watchCount === 0);
  });
});
