/** Mirrors, with the production client on a simulated cluster. */
import { afterEach, expect, test } from "bun:test";
import type { ClientEvent } from "../../../src/client";
import { startBalsa, type TestBalsa } from "../../../src/simulation/testing";
import { silenceFailureLog } from "../../support/failure-log";
import { readPage } from "../../support/markdown";

silenceFailureLog();

let balsa: TestBalsa;
afterEach(() => balsa.close());

/** It is asynchronous, so that other code can run between the values of one revision. */
const schema = {
  "~standard": {
    validate: async (value: unknown) =>
      typeof value === "number" ? { value } : { issues: [{ message: "not a number" }] },
  },
};

async function begin() {
  balsa = await startBalsa();
  const { client } = balsa;
  await client.txn({ then: ["m/b", "m/a", "other"].map((set) => ({ set, value: 1 })) });
  const events: ClientEvent[] = [];
  const own = balsa.createClient();
  const mirror = await own.mirror("m/", { schema, onEvent: (event) => events.push(event) });
  return { client, events, mirror, own, types: () => events.map(({ type }) => type) };
}

test("a mirror has the current keys, and applies each transaction as a whole", async () => {
  const { client, mirror } = await begin();
  expect([mirror.get("a"), mirror.has("b"), mirror.has("other")]).toEqual([1, true, false]);
  expect([mirror.size, mirror.entries().join(" ")]).toEqual([2, "a,1 b,1"]);
  const seen: unknown[] = [];
  const stop = mirror.onChange((changes, at) => seen.push(changes, at, mirror.entries().join(" ")));
  const { revision } = await client.txn({ then: [{ set: "m/a", value: 2 }, { delete: "m/b" }] });
  await mirror.waitFor(revision);
  stop();
  await mirror.waitFor((await client.set("m/c", 3)).revision);
  const changes = [
    { key: "a", value: 2, previous: 1 },
    { key: "b", value: undefined, previous: 1 },
  ];
  expect(seen).toEqual([changes, revision, "a,2"]);
});

test("a mirror leaves out an invalid value, reports it and continues", async () => {
  const { client, events, mirror } = await begin();
  await mirror.waitFor((await client.set("m/a", "text")).revision);
  expect([mirror.has("a"), [...mirror.invalid.keys()]]).toEqual([false, ["a"]]);
  expect(events.at(-1)).toMatchObject({ type: "invalid", error: { code: "invalid_value" } });
  expect((await client.mirror("m/", { schema })).entries()).toEqual([["b", 1]]);
  await mirror.waitFor((await client.set("m/a", 2)).revision);
  expect([mirror.get("a"), mirror.invalid.size]).toEqual([2, 0]);
});

test("a listener's error is reported and affects no other listener", async () => {
  const { client, mirror, types } = await begin();
  let calls = 0;
  mirror.onChange(() => Promise.reject(new Error("broken")));
  mirror.onChange(() => calls++);
  for (const value of [2, 3]) await mirror.waitFor((await client.set("m/a", value)).revision);
  expect([calls, types()]).toEqual([2, ["synced", "listener_failed", "listener_failed"]]);
});

test("a mirror ages during an outage, and catches up although history was compacted", async () => {
  const { client, mirror, own, types } = await begin();
  await balsa.advance(12_000);
  expect(mirror.ageMs).toBeLessThan(5100);
  balsa.disconnect(own);
  await client.delete("m/a");
  await client.set("m/c", 3);
  const { revision } = await client.set("other", 2);
  await client.compact(revision);
  await balsa.advance(20_000);
  expect([mirror.get("a"), mirror.ageMs > 20_000]).toEqual([1, true]);
  await expect(mirror.waitFor(revision, { timeoutMs: 100 })).rejects.toMatchObject({
    code: "no_answer",
  });
  balsa.heal();
  await mirror.waitFor(revision);
  expect([mirror.entries().join(" "), mirror.ageMs < 1000]).toEqual(["b,1 c,3", true]);
  expect(types().slice(-2)).toEqual(["retrying", "synced"]);
});

test("a mirror keeps aging while it reconnects to nodes that have no leader", async () => {
  balsa = await startBalsa({ nodes: 3 });
  const types: string[] = [];
  const mirror = await balsa.client.mirror("m/", { onEvent: ({ type }) => types.push(type) });
  balsa.isolate(1);
  balsa.isolate(2);
  await balsa.advance(40_000);
  expect(mirror.ageMs).toBeGreaterThan(35_000);
  expect(types.slice(0, 3)).toEqual(["synced", "retrying", "retrying"]);
  balsa.heal();
  await balsa.advance(15_000);
  expect([mirror.ageMs < 5100, types.at(-1)]).toEqual([true, "synced"]);
  const invalid = mirror.waitFor(99, { timeoutMs: Number.NaN });
  await expect(invalid).rejects.toMatchObject({ code: "invalid_request" });
});

test("a mirror reaches a revision that changed none of its keys", async () => {
  const { client, mirror } = await begin();
  const { revision } = await client.set("other", 2);
  await mirror.waitFor(revision);
  expect(mirror.revision).toBe(revision);
});

test("a mirror fails at the start without rights, and later waits for them", async () => {
  const { client } = await begin();
  const admin = balsa.createClient({ token: (await client.accounts.enable()).administrator.token });
  const rights = { read: ["m/"], write: [], cluster: "none" } as const;
  const own = balsa.createClient({
    token: (await admin.accounts.add({ name: "r", ...rights })).token,
  });
  await expect(own.mirror("")).rejects.toMatchObject({ code: "forbidden" });
  const mirror = await own.mirror("m/");
  await admin.accounts.grant("r", { ...rights, read: [] });
  const { revision } = await admin.set("m/a", 2);
  await balsa.advance(5000);
  expect(mirror.get("a")).toBe(1);
  await admin.accounts.grant("r", rights);
  await mirror.waitFor(revision);
  expect(mirror.get("a")).toBe(2);
});

test("a closed mirror keeps its last state and ends its waits", async () => {
  const { client, mirror } = await begin();
  const waited = mirror.waitFor(1000).catch(({ code }) => code);
  await mirror[Symbol.asyncDispose]();
  await client.set("m/a", 2);
  await balsa.advance(1000);
  expect([await waited, mirror.get("a")]).toEqual(["aborted", 1]);
});

test("a mirror rejects invalid arguments and an aborted start", async () => {
  const { client, mirror } = await begin();
  const codeOf = (call: Promise<unknown>) => call.catch(({ code }) => code);
  expect(await codeOf(client.mirror({ prefix: "m/" }))).toBe("invalid_request");
  expect(await codeOf(mirror.waitFor({ revision: 1 }))).toBe("invalid_request");
  expect(await codeOf(client.mirror("m/", { signal: AbortSignal.abort() }))).toBe("aborted");
});

test("the mirror example of docs/applications/watches.md runs as documented", async () => {
  const { client } = await begin();
  const [, code] = /\/\/ example: mirror\n(.*?)```/s.exec(readPage("docs/applications/watches.md"));
  const logged: unknown[] = [];
  const run = new Function("client", "console", `return (async () => {${code}})();`);
  await run(client, { log: (line: unknown) => logged.push(line) });
  expect(logged).toEqual([[{ key: "dark", value: true, previous: undefined }], true]);
});

test("a listener is not called after its removal or `close`, even within a revision", async () => {
  const { client, mirror } = await begin();
  const calls: string[] = [];
  mirror.onChange(() => remove());
  const remove = mirror.onChange(() => calls.push("removed"));
  mirror.onChange(() => mirror.close());
  mirror.onChange(() => calls.push("closed"));
  await client.set("m/a", 2);
  await balsa.advance(100);
  expect([mirror.get("a"), calls]).toEqual([2, []]);
});

test("a mirror on a cut-off node ages although other watches keep moving it", async () => {
  balsa = await startBalsa({ nodes: 3 });
  const { client } = balsa;
  // The first stream has a connection of its own, and the later ones share.
  await client.mirror("other/");
  const mirror = await client.mirror("m/");
  for (const id of [1, 2, 3]) balsa.isolate(id);
  await balsa.advance(3_000);
  for (let count = 0; count < 40; count++) {
    client
      .watch({ key: "news", from: mirror.revision + 1 })
      .next()
      .catch(() => {});
    await balsa.advance(500);
  }
  expect(mirror.ageMs).toBeGreaterThan(20_000);
});
