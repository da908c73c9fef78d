/** The calls that observe a lock and a node, as the dashboard does. */
import { expect, test } from "bun:test";
import { streaming } from "../scripted-stream";
import { A, B, createClientFor } from "../three-endpoints";

test("lockQueue returns the holder with its decoded value, and null for a free lock", async () => {
  const { client, network } = createClientFor(A);
  const value = new Uint8Array([255, 0]);
  const work = async (token, _, key) => {
    const queue = await client.lockQueue("job");
    expect(queue).toMatchObject({ name: "job", holder: { key, token, value }, waiting: [] });
  };
  await network.settle(client.lock("job", work, { value }));
  expect((await network.settle(client.lockQueue("job"))).holder).toBeNull();
});

test("followLive continues on another node after an end and after a malformed sample", async () => {
  const { client, network } = createClientFor(A, B);
  const sample = await network.settle(client.inspection.live());
  const live = (node) => `event: live\ndata: ${JSON.stringify({ ...sample, node })}\n\n`;
  const end = 'event: end\ndata: {"says":"the node is stopping"}\n\n';
  network.script(A, streaming(1, [live(1), end]), streaming(1, [live(1)], "is silent"));
  network.script(B, streaming(2, [live(2), "event: live\ndata: {}\n\n"]));
  const seen = [];
  const follow = async () => {
    const onLost = (reason) => seen.push(reason);
    for await (const { node } of client.inspection.followLive({ onLost })) {
      if (seen.push(node) === 5) return;
    }
  };
  await network.settle(follow());
  const malformed = "the stream has an event of an unexpected shape";
  expect(seen).toEqual([1, "the node is stopping", 2, malformed, 1]);
});
