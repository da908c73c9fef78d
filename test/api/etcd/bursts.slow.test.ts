/** The slow cases of `bursts.test.ts`. */

import { expect, test } from "bun:test";
import { gzipSync } from "node:zlib";
import { encode } from "../../../src/api/etcd/protocol/binary";
import { STATUS } from "../../../src/api/grpc/calls";
import { DEFAULT_WINDOW } from "../../../src/api/grpc/h2/frames";
import { CreditPool, NARROW_WINDOW, WIDE_WINDOW_BYTES } from "../../../src/api/grpc/h2/intake";
import { Seeded } from "../../../src/simulation/runtime/seeded";
import { put } from "../grpc/frame-client";
import { BUDGET_BYTES, bursting, get, key, statusesOf, times } from "./bursts-setup";

const GZIP = { fields: { "grpc-encoding": "gzip" } };

test.each([1, 2, 3])("a mixed burst with cancellations loses no call (seed %i)", async (seed) => {
  const random = new Seeded(`burst-${seed}`);
  const made = bursting({ proposalsMax: 8, admissionWaitersMax: 1000 }, new CreditPool(4 << 20));
  const clients = times(3, () => made.connect());
  await made.put("k", "v");
  for (const _ of times(150, Number)) {
    const bytes = random.pick([1, 2040, 2100, 10_000, 60_000, 65_530, 100_000]);
    const [path, request, options] = random.pick([
      ["KV/Put", put(bytes)],
      ["KV/Put", gzipSync(put(bytes), { level: random.pick([0, 9]) }), GZIP],
      ["KV/Put", encode("PutRequest", { key, value: new Uint8Array(bytes), prev_kv: true })],
      ["KV/Range", get],
      ["KV/RangeStream", get],
    ]);
    random.pick(clients).call(path, request, options);
  }
  const cancelled = new Set();
  await made.runUntil(() => {
    const client = random.pick(clients);
    const call = random.pick(client.calls);
    if (call?.id > 0 && call.status === null) client.cancel(cancelled.add(call) && call);
    return clients.every(({ isDone }) => isDone);
  });
  const others = clients.flatMap(({ calls }) => calls).filter((call) => !cancelled.has(call));
  expect(others.filter(({ status }) => status !== STATUS.OK)).toEqual([]);
  await made.runUntil(made.isIdle);
  for (const { frames } of clients) frames.connection.lost();
  expect(made.pool.freeBytes).toBe(made.pool.capacity);
});

test("the initial window is wide only with credit, and while few calls wait", async () => {
  const made = bursting({}, new CreditPool(3 * WIDE_WINDOW_BYTES));
  const [first, second] = [made.connect(), made.connect()];
  for (const client of [first, second]) client.call("KV/Put", put(10_000));
  await made.finish(first, second);
  expect([first.initialWindow, second.initialWindow]).toEqual([DEFAULT_WINDOW, NARROW_WINDOW]);

  const resume = made.node.freeze();
  times(200, () => first.call("KV/Put", put(60_000)));
  await made.exchange(30);
  expect([first.initialWindow, first.openStreams]).toEqual([NARROW_WINDOW, 200]);
  expect(first.sentBytes).toBeLessThan(BUDGET_BYTES + WIDE_WINDOW_BYTES + 200 * NARROW_WINDOW);
  resume();
  await made.finish(first);
  expect(statusesOf(first)).toEqual([STATUS.OK]);

  for (const _ of times(2, Number)) first.frames.connection.isAlive();
  expect(made.pool.freeBytes).toBe(made.pool.capacity);
});
