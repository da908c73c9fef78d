/** The usage routes, the owners of leases, and what `why` reports about a full quota. */
import { describe, expect, test } from "bun:test";
import { Value } from "@sinclair/typebox/value";
import {
  MemoryHolders,
  SCAN_REUSE_FACTOR,
} from "../../../../src/api/rest/monitoring/memory-holders";
import { BudgetsAnswer, UsageAnswer } from "../../../../src/api/rest/monitoring/usage-schemas";
import { USAGE_ITEMS_MAX, USAGE_WRITERS_SHOWN } from "../../../../src/model/limits";
import { healthyDiagnostics, stubMonitor } from "../../../observe/static-diagnostics";
import { guardedApi } from "../accounts/accounts";
import { testApi } from "../test-api";

const text = (kilobytes: number) => "x".repeat(kilobytes * 1000);
const prefixesOf = (usage) => usage.prefixes.map(({ prefix }) => prefix);
const holdersOf = (rows) => rows.map(({ kind, name }) => name ?? kind);

/** Two accounts with a prefix each. `shop` has three leases, and `mail` one and a session. */
async function tenants(options = {}) {
  const api = await guardedApi(undefined, options);
  const { add, send } = api;
  const shop = await add({ name: "shop", read: ["orders/"], write: ["orders/"] });
  const mail = await add({ name: "mail", read: ["inbox/"], write: ["inbox/"] });
  await send("PUT", "/v1/kv/orders%2F1", { ...shop, body: text(30) });
  await send("PUT", "/v1/kv/inbox%2F1", { ...mail, body: text(10) });
  const grant = async (as) =>
    (await send("POST", "/v1/leases", { ...as, body: '{"ttl":"1h"}' })).json().lease;
  for (const as of [shop, shop, shop]) await grant(as);
  const mailLease = await grant(mail);
  await send("POST", "/v1/sessions", mail);
  const get = async (path: string, as) => (await send("GET", path, as)).json();
  return { ...api, get, grant, mail, mailLease, shop };
}

describe("GET /v1/usage", () => {
  test("shows an administrator all prefixes and accounts, as the quota counts them", async () => {
    const { admin, get, node, send, shop } = await tenants({ limits: { quotaBytes: 1_000_000 } });
    // This cached result is larger than most.
    const headers = { ...shop.headers, "Idempotency-Key": "k".repeat(120) };
    expect((await send("PUT", "/v1/kv/orders%2F1", { headers, body: text(30) })).status).toBe(200);
    const usage = await get("/v1/usage", admin);
    expect([...Value.Errors(UsageAnswer, usage)]).toEqual([]);
    expect(usage.quota).toEqual({ state: "ok", bytes: 1_000_000, node_id: 1 });
    expect(usage.prefixes).toMatchObject([
      { prefix: "orders/", keys: 1, writers: ["shop"] },
      { prefix: "inbox/", keys: 1, writers: ["mail"] },
    ]);
    const owner = (wanted) => usage.owners.find(({ name }) => name === wanted);
    expect(owner("shop")).toMatchObject({ kind: "account", leases: 3, sessions: 0 });
    expect(owner("mail")).toMatchObject({ kind: "account", leases: 1, sessions: 1 });
    const owned = usage.owners.reduce((sum, row) => sum + row.lease_bytes + row.result_bytes, 0);
    expect(usage.selected.key_bytes + owned).toBe(node.projection.memoryUsage.dataBytes);
  });

  test("shows other accounts only their own keys and name", async () => {
    const { add, get, mail } = await tenants();
    const own = await get("/v1/usage", mail);
    expect(prefixesOf(own)).toEqual(["inbox/"]);
    expect(JSON.stringify(own)).not.toMatch(/shop|orders/);
    expect(own.owners.find(({ kind }) => kind === "others").leases).toBe(3);
    expect((await get("/v1/usage?prefix=orders/", mail)).selected.key_bytes).toBe(0);
    const operator = await get("/v1/usage", await add({ name: "op", cluster: "operate" }));
    expect(JSON.stringify(operator)).not.toMatch(/shop|orders|mail|inbox/);
    const backups = await add({ name: "backups", cluster: "operate", read: [""] });
    expect(holdersOf((await get("/v1/usage", backups)).owners)).toContain("shop");
  });

  test("omits the keys whose right is revoked during the scan", async () => {
    const { admin, get, node, send, shop } = await tenants();
    node.on("usage", async (_, proceed) => {
      const usage = await proceed();
      node.intercept = null;
      const body = JSON.stringify({ read: [], write: [], cluster: "none" });
      expect((await send("PUT", "/v1/auth/accounts/shop", { ...admin, body })).status).toBe(200);
      return usage;
    });
    expect(prefixesOf(await get("/v1/usage", shop))).toEqual([]);
  });

  test("combines the accounts beyond the limit, and limits the writers", async () => {
    const { add, admin, get, send } = await tenants();
    const { owners, total } = await get("/v1/usage?limit=1", admin);
    expect(owners.filter(({ name }) => name !== null)).toHaveLength(1);
    expect(owners.reduce((sum, { leases }) => sum + leases, 0)).toBe(total.leases);
    expect((await send("GET", `/v1/usage?limit=${USAGE_ITEMS_MAX + 1}`, admin)).status).toBe(400);
    for (let at = 0; at < USAGE_WRITERS_SHOWN; at++) await add({ name: `w${at}`, write: ["o"] });
    expect((await get("/v1/usage", admin)).prefixes[0].writers).toHaveLength(USAGE_WRITERS_SHOWN);
  });

  test("counts the TTL of a key", async () => {
    const { node, send } = testApi();
    expect((await send("PUT", "/v1/kv/a?ttl=1h", { body: "1" })).status).toBe(200);
    const { selected } = (await send("GET", "/v1/usage")).json();
    expect(selected.key_bytes).toBe(node.projection.memoryUsage.dataBytes);
  });

  test("encodes a binary prefix", async () => {
    const { node, send } = testApi();
    await node.put([["\xff/1", "v"]]);
    expect((await send("GET", "/v1/usage")).json().prefixes).toMatchObject([
      { prefix: btoa("\xff/"), prefix_encoding: "base64" },
    ]);
  });

  test("includes acknowledged writes on a follower, and responds without a quorum", async () => {
    const { node, send } = testApi({ nodes: 3 });
    node.fallBehind();
    await node.peer(2).put([["a/1", "v"]]);
    expect(prefixesOf((await send("GET", "/v1/usage")).json())).toEqual(["a/"]);
    node.isolate();
    expect(prefixesOf((await send("GET", "/v1/usage")).json())).toEqual(["a/"]);
  });

  test("scans over several turns", async () => {
    const { node, send } = testApi({ limits: { readSliceUnits: 8 } });
    await node.put(Array.from({ length: 100 }, (_, at) => [`a/${at}`, "v"]));
    expect((await send("GET", "/v1/usage")).json().prefixes).toMatchObject([{ keys: 100 }]);
  });
});

test("the budgets name only the holders that the caller may see", async () => {
  const { admin, get, mail, node } = await tenants();
  const idOf = (name) => node.projection.access.named(name).id;
  const holders = [idOf("shop"), "10.0.0.7:5000", idOf("mail"), 0].map((holder, at) => ({
    holder,
    amount: 8 >> at,
  }));
  node.overrides.budgets = () => [{ name: "watches", capacity: 20, used: 15, holders }];
  const report = await get("/v1/usage/budgets", admin);
  expect([...Value.Errors(BudgetsAnswer, report)]).toEqual([]);
  expect(holdersOf(report.budgets[0].holders)).toEqual(["shop", "10.0.0.7:5000", "mail", "none"]);
  expect((await get("/v1/usage", mail)).budgets[0].holders).toEqual([
    { kind: "others", name: null, amount: 12 },
    { kind: "account", name: "mail", amount: 2 },
    { kind: "none", name: null, amount: 1 },
  ]);
});

test("the connections of one host are combined, so that a leak of streams stands out", async () => {
  const { admin, get, mail, node } = await tenants();
  const leak = (host: string, length: number) =>
    Array.from({ length }, (_, at) => ({ holder: `${host}:${5000 + at}`, amount: 1 }));
  const single = { holder: "10.0.0.8:5000", amount: 2 };
  const holders = [single, ...leak("10.0.0.7", 1000), ...leak("[fd00::7]", 22)];
  node.overrides.budgets = () => [{ name: "watches", capacity: 1024, used: 1024, holders }];
  expect((await get("/v1/usage/budgets", admin)).budgets[0].holders).toEqual([
    { kind: "connection", name: "10.0.0.7:*", amount: 1000 },
    { kind: "connection", name: "[fd00::7]:*", amount: 22 },
    { kind: "connection", name: "10.0.0.8:5000", amount: 2 },
  ]);
  expect(holdersOf((await get("/v1/usage/budgets", mail)).budgets[0].holders)).toEqual(["others"]);
});

test("an open watch is listed under its account", async () => {
  const { admin, api, get, shop } = await tenants();
  const watch = await api.handle(new Request("http://localhost/v1/watch?prefix=orders/", shop));
  const { budgets } = await get("/v1/usage/budgets", admin);
  await watch.body.cancel();
  const { holders } = budgets.find(({ name }) => name === "watches");
  expect(holders).toEqual([{ kind: "account", name: "shop", amount: 1 }]);
});

test("a lease shows its owner to those who may see that account", async () => {
  const { add, admin, get, mail, mailLease, shop } = await tenants();
  const owners = async (as) => (await get("/v1/leases", as)).items.map(({ owner }) => owner);
  expect((await owners(admin)).toSorted()).toEqual(["mail", "shop", "shop", "shop"]);
  const operator = await add({ name: "op", cluster: "operate" });
  expect(await owners(operator)).toEqual(Array(4).fill(undefined));
  expect((await get(`/v1/leases/${mailLease}`, mail)).owner).toBe("mail");
  const foreign = await get(`/v1/leases/${mailLease}`, shop);
  expect([foreign.lease, foreign.owner]).toEqual([mailLease, undefined]);
});

describe("what holds a nearly full quota", () => {
  const options = { limits: { quotaBytes: 100_000 } };

  /** The monitor of a test API has fixed diagnostics, so it is given the node's quota. */
  function showQuota({ monitor, node }): void {
    const { status } = node.handle;
    const diagnostics = () => healthyDiagnostics({ quota: status.storageUsage().quota });
    monitor.why = () => stubMonitor({ diagnostics }).monitor.why();
  }

  test("`why` names the prefix to those who may read it", async () => {
    const api = await tenants(options);
    const { admin, get, mail, send, shop } = api;
    showQuota(api);
    expect((await get("/v1/why", admin)).summary).toStartWith("all is well");
    expect(api.node.seen("usage")).toEqual([]);
    await send("PUT", "/v1/kv/orders%2Fold%2F1", { ...shop, body: text(40) });
    const { facts, summary } = await get("/v1/why", admin);
    expect(summary).toMatch(/keys hold 78\.\d KiB \(39\.\d KiB under "orders\/old\/"\)/);
    expect(facts.find(({ about }) => about === "memory").says).toBe(summary);
    expect(JSON.stringify(await get("/v1/why", mail))).not.toMatch(/orders|shop/);
    await send("PUT", "/v1/kv/orders%2Fold%2F2", { ...shop, body: text(8) });
    expect((await get("/v1/why", admin)).summary).toMatch(/is exhausted.*under "orders\/old\/"/);
  });

  test.each(["done", "once"])("`why` names the keys ~%s, even of many queues", async (kind) => {
    const api = await tenants(options);
    for (let at = 0; at < 20; at++) {
      const key = encodeURIComponent(`orders/${at}/delayed/~${kind}/a`);
      await api.send("PUT", `/v1/kv/${key}`, { ...api.shop, body: text(2) });
    }
    showQuota(api);
    const summaryFor = async (as) => (await api.get("/v1/why", as)).summary;
    expect(await summaryFor(api.admin)).toMatch(/; [\d.]+ KiB are kept results.*keepMs or onceMs/);
    expect(await summaryFor(api.mail)).not.toContain("kept");
  });

  test("`why` names the account whose leases hold it", async () => {
    const api = await tenants({ limits: { quotaBytes: 60_000 } });
    showQuota(api);
    for (let count = 0; count < 15; count++) await api.grant(api.shop);
    const summaryFor = async (as) => (await api.get("/v1/why", as)).summary;
    expect(await summaryFor(api.admin)).toMatch(/leases hold [^(]+\([^)]+ of account shop\)/);
    expect(await summaryFor(api.mail)).toMatch(/leases hold [^(]+\([^)]+ of other accounts\)/);
  });

  test("a scan is reused for a multiple of its duration", async () => {
    const { elapse, node, service } = testApi(options);
    await node.put([["a\n\x7f/1", text(85)]]);
    node.on("usage", (_, proceed) => {
      elapse(100);
      return proceed();
    });
    const holders = new MemoryHolders(service);
    const texts = await Promise.all([holders.describe({}), holders.describe({})]);
    expect(texts[0]).toMatch(/^[ -~]+ under "a\\n[ -~]+$/);
    elapse(100 * SCAN_REUSE_FACTOR - 1);
    expect([await holders.describe({}), texts[1]]).toEqual([texts[0], texts[0]]);
    expect(node.seen("usage")).toHaveLength(1);
    elapse(1);
    await holders.describe({});
    expect(node.seen("usage")).toHaveLength(2);
  });
});
