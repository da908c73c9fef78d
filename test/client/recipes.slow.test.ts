/** Runs the manual's recipes for locks and watches unchanged. */
import { afterAll, beforeEach, expect, test } from "bun:test";
import { setTimeout as sleep } from "node:timers/promises";
import { createClient } from "../../src/client";
import { testApi } from "../api/rest/test-api";
import { readPage } from "../support/markdown";
import { until } from "../support/until";

const codes = ["locks.md", "watches.md"].flatMap((page) => [
  ...readPage(`docs/applications/${page}`).matchAll(/```ts\n\/\/ recipe: (\w+)\n(.*?)```/gs),
]);
const recipes = new Map(codes.map(([, name = "", code = ""]) => [name, code]));

let { api, node } = testApi();
const server = Bun.serve({
  port: 0,
  hostname: "127.0.0.1",
  fetch: (request) => api.fetch(request),
});
afterAll(() => server.stop(true));
const client = createClient({ endpoints: [server.url.origin] });
beforeEach(() => {
  ({ api, node } = testApi());
});

const AsyncFunction = (async () => {}).constructor as FunctionConstructor;

/** Runs a recipe, and returns its log output and its definition of `wanted`. */
function run(name: string, { wanted = "undefined", ...given }: Record<string, unknown> = {}) {
  const logged: unknown[][] = [];
  const code = `${recipes.get(name).replace(/^import .*/m, "")}\nreturn { defined: ${wanted} };`;
  const plain = new Bun.Transpiler({ loader: "ts", target: "bun" }).transformSync(
    `async function recipe() {${code}}`,
  );
  const names = { client, console: { log: (...args: unknown[]) => logged.push(args) }, ...given };
  const recipe = new AsyncFunction(...Object.keys(names), `${plain}\nreturn recipe();`);
  const ended: Promise<{ defined: never }> = recipe(...Object.values(names));
  return { ended, logged };
}

test("the service discovery recipe finds running services", async () => {
  const registration = (await run("register", { wanted: "registration" }).ended).defined;
  const found: unknown[][] = [];
  // The recipe never returns, so give it a map that the test can read.
  const addresses = new Map();
  run("discover", {
    Map: new Proxy(Map, { construct: () => addresses }),
    console: { log: () => found.push([...addresses.values()]) },
  });
  await until(() => found.length === 1);
  await client.set("services/web/2", "10.0.0.6:80");
  await until(() => found.length === 2);
  await registration.end();
  await until(() => found.length === 3);
  const [one, two] = ["10.0.0.5:80", "10.0.0.6:80"];
  expect(found).toEqual([[one], [one, two], [two]]);
});

test("the election and lock recipes run one scheduler and one backup at a time", async () => {
  const tokens: unknown[] = [];
  run("elect", {
    runJobs: (token: unknown) => tokens.push(token),
    sleep: () => new Promise(() => {}),
  });
  await until(() => tokens.length === 1);
  expect((await client.leaders("scheduler").next()).value).toMatchObject({ token: tokens[0] });
  const begun: { token: number }[] = [];
  await run("lock", { startBackup: (what: { token: number }) => begun.push(what) }).ended;
  expect(begun[0]?.token).toBeGreaterThan(Number(tokens[0]));
});

test("the election recipe survives a failed job, and campaigns again at once", async () => {
  const errors = [];
  const stop = new AbortController();
  const elect = (name, lead, options) =>
    client.elect(name, lead, { ...options, signal: stop.signal });
  const { ended } = run("elect", {
    client: { elect },
    console: { error: (error) => errors.push(error) },
    runJobs: () => Promise.reject(new Error("no quorum")),
    sleep,
  });
  await until(() => errors.length === 1);
  await client.leases.revoke((await client.leases.list()).items[0].lease);
  await until(() => errors.length === 2);
  stop.abort();
  await expect(ended).rejects.toThrow();
});

test("the recipe for calls skips dead instances", async () => {
  const fetch = async (url) => (url.includes("live") ? url : Promise.reject(new Error("refused")));
  const getFromAny = (await run("call", { fetch, wanted: "getFromAny" }).ended).defined;
  expect(await getFromAny(["dead", "live", "dead"], "/a")).toBe("http://live/a");
  await expect(getFromAny(["dead"], "/a")).rejects.toThrow("no instance responds");
});

test("the fencing recipe lets only the lock holder write the report", async () => {
  await run("fence", { makeReport: () => "first" }).ended;
  const makeReport = async () => {
    const [lease] = (await client.leases.list()).items;
    await client.leases.revoke(`${lease?.lease}`);
    return "late";
  };
  await expect(run("fence", { makeReport }).ended).rejects.toThrow("lost the lock");
  expect((await client.get("reports/latest"))?.value).toBe("first");
});

test("the configuration recipe reloads after a change", async () => {
  await client.set("config", { users: 1 });
  // Later changes may have been compacted.
  await client.compact((await client.set("other", 1)).revision);
  const { logged } = run("configuration");
  await until(() => logged.length === 1);
  await client.set("config", { users: 2 });
  await until(() => logged.length === 2);
  expect(logged.flat()).toEqual(["loaded", { users: 1 }, "loaded", { users: 2 }]);
});

test("a rate limit writes one operation per call, and counts per minute", async () => {
  const isAllowed = async (user: string, limit: number) =>
    (await client.rateLimit(`calls/${user}`, { limit, windowMs: 60_000 })).allowed;
  const lastIndex = async () => (await client.status()).nodes[0].last_log_index;
  await client.set("ready", true);
  const before = await lastIndex();
  const calls = Array.from({ length: 50 }, () => isAllowed("eve", 4));
  expect((await Promise.all(calls)).filter(Boolean)).toHaveLength(4);
  // The client may also open a session.
  expect((await lastIndex()) - before).toBeLessThanOrEqual(51);
  expect(await client.get("calls/eve")).toMatchObject({ value: 50, version: 50 });
  node.run(61_000);
  expect(await isAllowed("eve", 4)).toBe(true);
});
