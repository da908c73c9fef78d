/** Unknown options and malformed arguments are rejected before anything is sent. */
import { describe, expect, test } from "bun:test";
import { createClient } from "../../../src/client";
import { checkedOptions } from "../../../src/client/arguments/option-checks";
import { FakeNetwork } from "../fake-network";
import { A, createClientFor } from "../three-endpoints";

const work = () => {};
const rights = { read: [], write: [], cluster: "none" };
const CALLS = {
  get: (client, options) => client.get("k", options),
  getStale: (client, options) => client.getStale("k", options),
  set: (client, options) => client.set("k", 1, options),
  delete: (client, options) => client.delete("k", options),
  txn: (client, options) => client.txn({}, options),
  getMany: (client, options) => client.getMany(["k"], options),
  count: (client, options) => client.count("k", options),
  deletePrefix: (client, options) => client.deletePrefix("k", options),
  touch: (client, options) => client.touch("k", options),
  increment: (client, options) => client.increment("k", options),
  rateLimit: (client, options) => client.rateLimit("k", options),
  update: (client, options) => client.update("k", work, options),
  transact: (client, options) => client.transact(work, options),
  history: (client, options) => client.history("k", options),
  compact: (client, options) => client.compact(1, options),
  page: (client, options) => client.page(options),
  list: (client, options) => client.list(options).next(),
  log: (client, options) => client.log(options),
  status: (client, options) => client.status(options),
  transferLeadership: (client, options) => client.transferLeadership(1, options),
  snapshot: (client, options) => client.snapshot(options),
  backup: (client, options) => client.backup(options),
  watch: (client, options) => client.watch(options).next(),
  lease: (client, options) => client.lease(options),
  register: (client, options) => client.register("k", 1, options),
  lock: (client, options) => client.lock("k", work, options),
  elect: (client, options) => client.elect("k", work, options),
  lockQueue: (client, options) => client.lockQueue("k", options),
  leaders: (client, options) => client.leaders("k", options).next(),
  "leases.grant": (client, options) => client.leases.grant(5_000, options),
  "leases.renew": (client, options) => client.leases.renew("1", options),
  "leases.revoke": (client, options) => client.leases.revoke("1", options),
  "leases.get": (client, options) => client.leases.get("1", options),
  "leases.list": (client, options) => client.leases.list(options),
  "members.list": (client, options) => client.members.list(options),
  "members.get": (client, options) => client.members.get(1, options),
  "members.add": (client, options) => client.members.add(4, "d:4", options),
  "members.promote": (client, options) => client.members.promote(4, options),
  "members.move": (client, options) => client.members.move(4, "d:4", options),
  "members.remove": (client, options) => client.members.remove(4, options),
  "accounts.own": (client, options) => client.accounts.own(options),
  "accounts.add": (client, options) => client.accounts.add({ name: "a" }, options),
  "accounts.grant": (client, options) => client.accounts.grant("a", rights, options),
  "inspection.machines": (client, options) => client.inspection.machines(options),
  "inspection.transitions": (client, options) => client.inspection.transitions(options),
  "inspection.follow": (client, options) => client.inspection.follow(options).next(),
  "inspection.followLive": (client, options) => client.inspection.followLive(options).next(),
  "inspection.chart": (client, options) => client.inspection.chart("raft", options),
  "inspection.live": (client, options) => client.inspection.live(options),
  "inspection.load": (client, options) => client.inspection.load(options),
  "inspection.settings": (client, options) => client.inspection.settings(options),
  "inspection.usage": (client, options) => client.inspection.usage(options),
  "inspection.budgets": (client, options) => client.inspection.budgets(options),
  "inspection.why": (client, options) => client.inspection.why(options),
};

async function expectRejected(call, message) {
  const { client, network } = createClientFor(A);
  await expect(call(client)).rejects.toMatchObject({
    code: "invalid_request",
    message: expect.stringContaining(message),
    facts: { outcome: "not_applied" },
  });
  expect(network.requests).toEqual([]);
}

describe("options", () => {
  test.each(Object.keys(CALLS))("%s rejects unknown names and non-objects", async (name) => {
    const call = CALLS[name];
    await expectRejected((client) => call(client, { timeout: 5 }), 'did you mean "timeoutMs"?');
    for (const options of ["sessions/", 60, null, ["a"], new AbortController().signal]) {
      await expectRejected((client) => call(client, options), "must be an object such as {");
    }
  });

  test.each([
    ["set", { if_revision: 0 }, 'did you mean "ifRevision"?'],
    ["set", { ifRevison: 0 }, 'set has no option "ifRevison"; it takes ifRevision,'],
    ["set", { revision: 3 }, 'did you mean "ifRevision"?'],
    ["set", { ttl: 5 }, 'did you mean "ttlMs"?'],
    ["set", { ttlMs: 0 }, "ttlMs must be a positive number"],
    ["increment", { by: 0.5 }, "by must be an integer"],
    ["increment", { windowMs: 5 }, 'increment has no option "windowMs"'],
    ["rateLimit", undefined, "rateLimit(key, { limit, windowMs })"],
    ["rateLimit", { windowMs: 5 }, "limit must be an integer of 0 or more, not undefined"],
    ["rateLimit", { limit: "5", windowMs: 5 }, 'limit must be an integer of 0 or more, not "5"'],
    ["rateLimit", { limit: -1, windowMs: 5 }, "limit must be an integer of 0 or more, not -1"],
    ["rateLimit", { limit: 5 }, "windowMs must be a number, not undefined"],
    ["rateLimit", { limit: 5, windowMs: 0 }, "windowMs must be a positive number"],
    ["rateLimit", { limit: 5, windowMs: Infinity }, "windowMs must be a positive number"],
    ["rateLimit", { limit: 5, ttlMs: 5 }, 'did you mean "windowMs"?'],
    ["rateLimit", { limit: 5, windowMs: 5, by: 2 }, 'rateLimit has no option "by"'],
    ["touch", undefined, "touch(key, { ttlMs })"],
    ["touch", {}, "ttlMs must be a positive number"],
    ["transact", { maxAttempts: 0 }, "maxAttempts must be 1 or more"],
    ["set", { lease: { id: "1" } }, "lease must be the id of a lease"],
    [
      "set",
      { colour: "red" },
      "it takes ifRevision, ttlMs, keepTtl, lease, idempotencyKey, timeoutMs, signal",
    ],
    ["delete", { prefix: true }, "deletePrefix"],
    ["txn", { ifRevision: 1 }, 'txn has no option "ifRevision"'],
    ["txn", { lease: "1" }, 'txn has no option "lease"'],
    ["get", { prefix: true }, 'get has no option "prefix"'],
    ["get", { token: "other" }, "pass it to createClient"],
    ["get", { schema: { parse: work } }, "schema must be a Standard Schema"],
    ["get", { signal: new AbortController() }, "signal must be an AbortSignal"],
    ["getStale", { consistency: "linearizable" }, "use get"],
    ["list", { key: "a" }, 'list has no option "key"'],
    ["list", { limit: 10 }, "use page({ limit }) for the first keys, or pageSize"],
    ["list", { keys_only: true }, 'did you mean "keysOnly"?'],
    ["list", { prefix: ["a", "b"] }, "prefix must be a string, not an Array"],
    ["list", { prefix: null }, "prefix must be a string, not null"],
    ["watch", { key: "k", revision: 3 }, 'did you mean "from"?'],
    ["watch", { key: 7 }, "key must be a string or a list of strings"],
    ["lock", { ttl: 5 }, 'did you mean "ttlMs"?'],
    ["lock", { wait: 0 }, 'did you mean "waitMs"?'],
    ["lock", { waitMs: "5s" }, "waitMs must be a number"],
    ["register", { ifRevision: 0 }, 'register has no option "ifRevision"'],
  ])("%s rejects %j", (name, options, message) =>
    expectRejected((client) => CALLS[name](client, options), message),
  );

  test("an option of another call is accepted where it is harmless", async () => {
    const { surroundings } = new FakeNetwork();
    const config = { endpoints: [A], surroundings, timeoutMs: 5_000, ttlMs: undefined };
    const client = createClient(config);
    const shared = { ...config, limit: 5, keysOnly: true, consistency: "stale" };
    await client.set("k", 1, shared);
    const found = await client.get("k", { ...shared, ifRevision: 1, idempotencyKey: "a" });
    expect(found.value).toBe(1);
    expect(await client.delete("k", { ...shared, lease: "1" })).toMatchObject({ deleted: true });
  });

  test("the copy keeps every option that the reference shows", async () => {
    const page = Bun.file(`${import.meta.dir}/../../../docs/reference/client-reference.md`);
    // The objects of `accounts` are data, not options.
    const rows = [...(await page.text()).matchAll(/^\| `(?!accounts)([\w.]+)\(.*\{ (.+) \}\)`/gm)];
    expect(rows.length).toBeGreaterThan(30);
    for (const [, call, list] of rows) {
      const given = Object.fromEntries(list.match(/\w+/g).map((name) => [name, undefined]));
      expect([call, checkedOptions(call, given)]).toStrictEqual([call, given]);
    }
  });

  test("createClient throws a TypeError", () => {
    expect(() => createClient({ endpoint: A })).toThrow('did you mean "endpoints"?');
    expect(() => createClient({ endpoints: [A], prefix: "app/" })).toThrow(TypeError);
    expect(() => createClient(A)).toThrow("must be an object such as { endpoints,");
  });

  test("a registration checks its options, too", async () => {
    const { client, network } = createClientFor(A);
    const registration = await network.settle(client.register("k", 1));
    await expect(registration.set(2, { if_revision: 1 })).rejects.toThrow("has no option");
    await expect(registration.end(500)).rejects.toThrow("must be an object");
    expect(registration.signal.aborted).toBe(false);
    await network.settle(registration.end());
  });
});

test.each([
  [(client) => client.txn([{ get: "k" }]), "txn must be an object, not an Array"],
  [(client) => client.txn({ iff: [] }), 'txn has no field "iff"; did you mean "if"?'],
  [(client) => client.txn({ else: { get: "k" } }), "txn.else must be an array"],
  [(client) => client.txn({ if: [{ key: "k", modRevision: 1 }] }), 'mean "mod_revision"?'],
  [(client) => client.txn({ if: [{ key: "k", gt: { verson: 1 } }] }), "txn.if[0].gt has no"],
  [(client) => client.txn({ else: [{ deletePrefix: "k" }] }), 'mean "delete_prefix"?'],
  [(client) => client.txn({ else: [{ else: [{ set: "k", life: 1 }] }] }), "txn.else[0].else[0]"],
  [(client) => client.history({ key: "k" }), "the key must be a string"],
  [(client) => client.lock("k", { ttlMs: 5_000 }, work), "lock(name, work, options)"],
  [(client) => client.leases.grant({ ttlMs: 5_000 }), "ttlMs must be a number"],
  [(client) => client.accounts.add({ name: "a", expiresAt: "" }), 'mean "expires_at"?'],
])("a malformed argument is rejected: %#", (call, message) => expectRejected(call, message));

describe("a schema", () => {
  const doubled = {
    "~standard": {
      validate: async (value) =>
        typeof value === "number" ? { value: 2 * value } : { issues: [{ message: "no number" }] },
    },
  };
  const first = async (loop) => {
    for await (const item of loop) return item;
  };
  const reads = {
    list: async (client, schema) => (await first(client.list({ prefix: "k", schema }))).value,
    page: async (client, schema) => (await client.page({ prefix: "k", schema })).items[0].value,
    history: async (client, schema) => (await client.history("k", { schema })).items[0].value,
    log: async (client, schema) => (await client.log({ schema })).items.at(-1).value,
    "txn get": async (client, schema) =>
      (await client.txn({ then: [{ get: "k" }] }, { schema })).results[0].item.value,
    "nested txn list": async (client, schema) => {
      const { results } = await client.txn({ then: [{ then: [{ list: "k" }] }] }, { schema });
      return results[0].results[0].items[0].value;
    },
    "initial watch": async (client, schema) =>
      (await first(client.watch({ key: "k", initial: true, schema }))).events[0].value,
    "previous value of a watch": async (client, schema) => {
      const { revision: from } = await client.delete("k");
      const { events } = await first(client.watch({ key: "k", from, previous: true, schema }));
      return events[0].previous.value;
    },
    leaders: async (client, schema) => {
      const { value } = await client.get("k");
      const read = async () => (await first(client.leaders("job", { schema }))).value;
      return client.elect("job", read, { value });
    },
  };

  test.each(Object.keys(reads))("applies to %s", async (name) => {
    const { client } = createClientFor(A);
    await client.set("k", 21);
    expect(await reads[name](client, doubled)).toBe(42);
    await client.set("k", "text");
    await expect(reads[name](client, doubled)).rejects.toMatchObject({
      code: "invalid_value",
      facts: { outcome: name.includes("txn") ? "applied" : null },
    });
  });

  test("skips deletions and keys without values", async () => {
    const { client } = createClientFor(A);
    await client.set("text", "text");
    await client.set("k", 1);
    await client.delete("k");
    expect((await client.page({ keysOnly: true, schema: doubled })).items).toHaveLength(1);
    const { items } = await client.history("k", { schema: doubled });
    expect(items).toMatchObject([{ type: "delete" }, { value: 2 }]);
  });
});
