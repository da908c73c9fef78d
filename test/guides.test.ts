/** Runs the complete examples of the README and the guides, and checks the tests that they cite. */
import { afterAll, beforeEach, expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { createClient } from "../src/client";
import { testApi } from "./api/test-api";
import { readPage } from "./markdown";

let { api } = testApi();
const server = Bun.serve({
  port: 0,
  hostname: "127.0.0.1",
  fetch: (request) => api.fetch(request),
});
const client = createClient({ endpoints: [server.url.origin] });
beforeEach(() => {
  ({ api } = testApi());
});
afterAll(() => server.stop(true));

const AsyncFunction = (async () => {}).constructor as FunctionConstructor;

/** Runs the code block that contains `marker`, and returns its log and the value of `exported`. */
async function runExample(page: string, marker: string, exported = "undefined") {
  const blocks = [...readPage(page).matchAll(/```[jt]s\n(.*?)```/gs)].map(([, code]) => code);
  const code = blocks.find((block) => block.includes(marker));
  if (code === undefined) throw new Error(`${page} has no example that contains ${marker}`);
  const body = code.replace('import { createClient } from "balsa";', "");
  const script = new Bun.Transpiler({ loader: "ts" }).transformSync(
    `async function example() {${body}\nreturn ${exported};}`,
  );
  const logged: unknown[] = [];
  const run = new AsyncFunction("createClient", "client", "console", `${script}return example();`);
  const value = await run(() => client, client, { log: (line: unknown) => logged.push(line) });
  return { logged, value };
}

test("the README example stores a value and commits a transaction", async () => {
  const { logged } = await runExample("README.md", "createClient");
  expect(logged).toEqual([{ newCheckout: true }]);
  expect([(await client.get("from"))?.value, (await client.get("to"))?.value]).toEqual([5, 8]);
});

test("the getting-started program counts concurrent runs under a lock", async () => {
  const runs = [1, 2].map(() => runExample("docs/getting-started.md", "createClient"));
  const lines = (await Promise.all(runs)).flatMap(({ logged }) => logged);
  expect(lines.toSorted()).toEqual(["visit 1", "visit 2"]);
});

test("the counter recipe loses no concurrent increment", async () => {
  const { value } = await runExample("docs/coordination.md", "recipe: counter", "increment");
  const counts = await Promise.all([1, 2, 3, 4].map(() => value("visits")));
  expect(counts.toSorted()).toEqual([1, 2, 3, 4]);
});

test("the session recipe returns the user until the lease is revoked", async () => {
  const exported = "{ createSession, touchSession }";
  const { value } = await runExample("docs/coordination.md", "recipe: session", exported);
  const id = await value.createSession("ann");
  expect(await value.touchSession(id)).toBe("ann");
  await client.leases.revoke(`${(await client.get(`sessions/${id}`))?.lease}`);
  expect(await value.touchSession(id)).toBeNull();
});

test("every fault test that the guarantees page cites exists", () => {
  const cells = readPage("docs/guarantees.md").match(/(?<=^\| \d+ \|.*\| ).*(?= \|$)/gm) ?? [];
  const names = cells.join().match(/(?<=`)[\w-]+(?=`)/g) ?? [];
  expect(names).toContain("leader-kill");
  const exists = (name: string) => existsSync(`${import.meta.dir}/cluster/faults/${name}.test.ts`);
  expect(names.filter((name) => !exists(name))).toEqual([]);
});
