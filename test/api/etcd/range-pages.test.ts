/** `RangeStream` and `HashKV`, which read a range in pages at one revision. */
import { expect, test } from "bun:test";
import type { Draft } from "../../../src/api/etcd/protocol/messages";
import { bytes, complete, contextOf, kvTexts, testEtcd } from "./test-calls";

const HASH = "/etcdserverpb.Maintenance/HashKV";
const ALL = { key: bytes("k"), range_end: bytes("l") };

/** Five keys, of which two fit into a page. */
async function start() {
  const world = testEtcd();
  for (const last of "abcde") await world.put(`k${last}`, last.repeat(400_000));
  async function* stream(request: Draft<"RangeRequest">) {
    async function* requests() {
      yield complete("RangeRequest", request);
    }
    const responses = world.calls["/etcdserverpb.KV/RangeStream"]?.(requests(), contextOf()) ?? [];
    for await (const { range_response } of responses) yield range_response;
  }
  return { ...world, stream };
}

test("the merged messages of RangeStream equal the response of Range", async () => {
  const { call, stream } = await start();
  const variants = [
    {},
    { limit: 3 },
    { limit: 5 },
    { revision: 4 },
    { keys_only: true },
    { count_only: true },
    { range_end: bytes("") },
  ];
  for (const variant of variants) {
    const request = { ...ALL, ...variant };
    const { count, header, kvs, more = false } = await call("/etcdserverpb.KV/Range", request);
    const parts = await Array.fromAsync(stream(request));
    expect(kvTexts(parts.flatMap((part) => part.kvs))).toEqual(kvTexts(kvs));
    expect(parts.pop()).toMatchObject({ count, header, more });
    for (const part of parts) expect(Object.keys(part)).toEqual(["kvs"]);
  }
});

test("RangeStream keeps its revision, and fails if that is compacted", async () => {
  const { call, put, stream } = await start();
  const [kept, compacted] = [stream(ALL), stream(ALL)];
  await Promise.all([kept.next(), compacted.next()]);
  await put("kz");
  const rest = await Array.fromAsync(kept);
  expect(rest.map(({ kvs }) => kvs.length)).toEqual([2, 1]);
  expect(rest.at(-1)).toMatchObject({ count: 5, header: { revision: 6 } });
  await call("/etcdserverpb.KV/Compact", { revision: 7 });
  await expect(compacted.next()).rejects.toThrow("required revision has been compacted");
});

test("RangeStream refuses sorting and filters", async () => {
  const { stream } = await start();
  for (const variant of [{ sort_order: "DESCEND" }, { min_mod_revision: 3 }]) {
    await expect(stream({ ...ALL, ...variant }).next()).rejects.toMatchObject({ code: 12 });
  }
});

test("HashKV hashes the keys at a revision, whatever happens later", async () => {
  const { call, put, refusal } = await start();
  const before = await call(HASH, {});
  expect(before).toMatchObject({ hash_revision: 6, compact_revision: -1 });
  // The last page differs.
  await put("ke");
  expect((await call(HASH, {})).hash).not.toBe(before.hash);
  await call("/etcdserverpb.KV/Compact", { revision: 5 });
  expect(await call(HASH, { revision: 6 })).toMatchObject({
    header: { revision: 7 },
    hash: before.hash,
    hash_revision: 6,
    compact_revision: 5,
  });
  expect(await refusal(HASH, { revision: 4 })).toContain("has been compacted");
  expect(await refusal(HASH, { revision: 8 })).toContain("is a future revision");
});
