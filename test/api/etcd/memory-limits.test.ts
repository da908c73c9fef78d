/** Client input must not accumulate in a node's memory. */
import { expect, test } from "bun:test";
import { UNREAD_RESPONSES_MAX } from "../../../src/api/etcd/watch-stream";
import { DEFAULT_WINDOW, FRAME } from "../../../src/api/grpc/h2/frames";
import { FrameClient, settle } from "../grpc/frame-client";
import { complete, contextOf, testEtcd } from "./test-calls";

test("an overlong name or password is rejected before the node caches it", async () => {
  const { enableAuth, node, refusal } = testEtcd();
  await enableAuth();
  const before = node.requests.length;
  for (const field of ["name", "password"]) {
    const login = { name: "ann", password: "secret", [field]: "x".repeat(100_000) };
    expect(await refusal("/etcdserverpb.Auth/Authenticate", login)).toContain("invalid user ID");
  }
  // Before it checks a login, the node would catch up.
  expect(node.requests).toHaveLength(before);
});

test("a watch stream stops reading requests while its client reads no responses", async () => {
  const total = UNREAD_RESPONSES_MAX + 100;
  const refused = complete("WatchRequest", { create_request: { start_revision: -1 } });
  let taken = 0;
  async function* requests() {
    for (; taken < total; taken++) yield refused;
  }
  const responses = testEtcd().calls["/etcdserverpb.Watch/Watch"]?.(requests(), contextOf());
  let answered = 0;
  for await (const _ of responses ?? []) {
    if (answered++ > 0) continue;
    await settle();
    expect(taken).toBe(UNREAD_RESPONSES_MAX);
  }
  expect(answered).toBe(total);
});

test("empty messages that wait to be read use up the window of their stream", async () => {
  const client = new FrameClient({
    "/etcdserverpb.Watch/Watch": async function* () {
      yield await new Promise<object>(() => {});
    },
  });
  client.open(1, "Watch/Watch");
  await client.frames();
  for (let part = 0; part < 5; part++) {
    client.send(FRAME.DATA, 0, 1, Buffer.alloc(DEFAULT_WINDOW / 5));
  }
  expect(await client.frameNames()).not.toContain("WINDOW_UPDATE 1");
});
