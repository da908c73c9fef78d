/** The slow cases of `stalls.test.ts`. */

import { expect, test } from "bun:test";
import { A, ttlMs, world } from "./stalls-setup";

test("work never starts on an overdue lease, whichever microtask blocks before it", async () => {
  for (let hops = 0; hops < 60; hops++) {
    const { client, network, stalled } = world();
    const blockLater = async (request) => {
      const response = await stalled(0)(request);
      const text = await response.text();
      const read = async () => {
        let later = Promise.resolve();
        for (let hop = 0; hop < hops; hop++) later = later.then(() => {});
        void later.then(() => network.stop(ttlMs));
        return text;
      };
      return Object.assign(new Response(text, response), { text: read });
    };
    network.script(A, "up", blockLater, "up");
    let leftMs = 0;
    const work = (_token, _signal, _key, lease) => {
      leftMs = lease.remainingMs();
    };
    // A block after the start is reported as a loss.
    await network.settle(client.lock("job", work, { ttlMs })).catch(() => {});
    expect([hops, leftMs > ttlMs / 10]).toEqual([hops, true]);
    expect(network.now).toBeGreaterThanOrEqual(ttlMs);
  }
});
