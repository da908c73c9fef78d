/** The slow cases of `fair-shares.test.ts`. */

import { expect, spyOn, test } from "bun:test";
import { encode } from "../../../src/api/etcd/protocol/binary";
import { FRAME } from "../../../src/api/grpc/h2/frames";
import { Turns } from "../../../src/base/turns";
import { until } from "../../support/until";
import { framed, uint32 } from "../grpc/frame-client";
import { key, shared } from "./fair-shares-setup";

test("events count as unread if they arrive after the client has stopped reading", async () => {
  const { connect, holders, node } = shared();
  const hog = connect("hog");
  hog.open(1, "Watch/Watch");
  hog.send(FRAME.DATA, 0, 1, framed(encode("WatchRequest", { create_request: { key } })));
  await until(() => node.watchCount === 1);
  for (let count = 0; count < 40; count++) {
    await node.put([["k", "v".repeat(30_000)]]);
    await new Promise(setImmediate);
  }
  // The stream counts its queue after a delay on the service's clock, which is the real one.
  await until(() => holders("watch_buffers").length > 0);
  expect(holders("watch_buffers")).toEqual(["hog"]);
});

test("a large revision counts as a finite buffer, unless its client reads", async () => {
  const { connect, holders, node, call } = shared({ watchMessageChanges: 2 });
  await node.put([..."abcdefgh"].map((name) => [`k${name}`, "v".repeat(100_000)]));
  const span = { key, range_end: Buffer.from("l") };
  const create = framed(encode("WatchRequest", { create_request: { ...span, prev_kv: true } }));
  const [stalled, reading] = [connect("stalled"), connect("reading")];
  for (const client of [stalled, reading]) {
    client.open(1, "Watch/Watch");
    client.send(FRAME.DATA, 0, 1, create);
  }
  for (const id of [0, 1]) reading.send(FRAME.WINDOW_UPDATE, 0, id, uint32(2 ** 24));
  await until(() => node.watchCount === 2);
  // Both responses wait for their next turn, as behind those of thousands of other streams.
  using turns = spyOn(Turns.prototype, "next").mockReturnValue(new Promise(() => {}));
  await call("/etcdserverpb.KV/DeleteRange", span);
  await until(() => turns.mock.calls.length === 2);
  await until(() => {
    node.run(1_000);
    return holders("watch_buffers").length > 0;
  });
  node.run(1_000);
  const { used } = node.handle.status.budgets().find(({ name }) => name === "watch_buffers");
  expect([holders("watch_buffers"), Number.isFinite(used)]).toEqual([["stalled"], true]);
});
