/** Runs the examples of the manual and of the client's JSDoc, and checks the cited tests. */
import { afterAll, beforeEach, describe, expect, test } from "bun:test";
import { existsSync, readdirSync } from "node:fs";
import { type Client, createClient, isClientError } from "../src/client";
import { testApi } from "./api/rest/test-api";
import { readPage } from "./support/markdown";

let { api } = testApi();
const server = Bun.serve({
  port: 0,
  hostname: "127.0.0.1",
  fetch: (request) => api.fetch(request),
});
let client: Client;
beforeEach(() => {
  ({ api } = testApi());
  // An earlier client's batch stream would still lead to the previous node.
  client = createClient({ endpoints: [server.url.origin] });
});
afterAll(() => server.stop(true));

const CLIENT = "docs/applications/client.md";
const REFERENCE = "docs/reference/client-reference.md";
const TRANSACTIONS = "docs/applications/transactions.md";

const AsyncFunction = (async () => {}).constructor as FunctionConstructor;

/** Runs TypeScript as the body of an async function, with the names in `scope` defined. */
function runCode(code: string, scope: Record<string, unknown>) {
  const script = new Bun.Transpiler({ loader: "ts" }).transformSync(
    `async function example() {${code}\n}`,
  );
  const names = { createClient: () => client, client, isClientError, ...scope };
  const run = new AsyncFunction(...Object.keys(names), `${script}return example();`);
  return run(...Object.values(names));
}

/** Runs the code block that contains `marker`, and returns its log and the value of `exported`. */
async function runExample(page: string, marker: string, exported = "undefined") {
  const blocks = [...readPage(page).matchAll(/```[jt]s\n(.*?)```/gs)].map(([, code]) => code);
  const code = blocks.find((block) => block.includes(marker));
  if (code === undefined) throw new Error(`${page} has no example that contains ${marker}`);
  const body = code.replace(/import { createClient } from "(balsa|@balsa\/client)";/, "");
  const logged: unknown[] = [];
  const log = (line: unknown) => logged.push(line);
  const value = await runCode(`${body}\nreturn ${exported};`, { console: { log } });
  return { logged, value };
}

test("the README example stores a value and commits a transaction", async () => {
  const { logged } = await runExample("README.md", "createClient");
  expect(logged).toEqual([{ newCheckout: true }]);
  expect([(await client.get("from"))?.value, (await client.get("to"))?.value]).toEqual([5, 8]);
});

test("the getting-started program counts three runs and refuses the fourth", async () => {
  const runs = [1, 2, 3, 4].map(() => runExample("docs/learn/getting-started.md", "createClient"));
  const logs = (await Promise.all(runs)).map(({ logged }) => logged);
  expect(logs[0][0]).toEqual({ theme: "dark" });
  const lines = logs.map(([, line]) => line).toSorted();
  expect(lines).toEqual(["too many visits", "visit 1", "visit 2", "visit 3"]);
});

test("the session recipe returns the user until the session is deleted", async () => {
  const exported = "{ createSession, saveSession, touchSession }";
  const { value } = await runExample("docs/applications/sessions.md", "recipe: session", exported);
  const id = await value.createSession("ann");
  expect(await value.touchSession(id)).toBe("ann");
  expect((await client.get(`sessions/${id}`))?.expires_in_ms).toBeGreaterThan(1_700_000);
  expect(await value.saveSession(id, "bob")).toBe(true);
  expect(await value.touchSession(id)).toBe("bob");
  expect(await value.touchSession("")).toBeNull();
  await client.delete(`sessions/${id}`);
  expect(await value.saveSession(id, "ann")).toBe(false);
  expect(await value.touchSession(id)).toBeNull();
});

test("the unique-names recipe gives a name to one of two concurrent calls", async () => {
  const { value } = await runExample(TRANSACTIONS, "recipe: unique", "signUp");
  const results = await Promise.all([value("1", "ann"), value("2", "ann")]);
  expect([results.toSorted(), await client.count("users/")]).toEqual([[false, true], 1]);
});

test.each([
  [CLIENT, "keepTtl: true", "calls", 1],
  [CLIENT, "example: rateLimit", 'await limitCalls("ann")', null],
  [CLIENT, "orders/2025-03", "latest.length", 0],
  [TRANSACTIONS, "scores/best", "best", 42],
  [TRANSACTIONS, "insufficient funds", '(await client.get("b")).value', 5],
  [TRANSACTIONS, "seats/12", "results[1].value", 1],
])("the example of %s with %s works", async (page, marker, exported, expected) => {
  await client.set("a", 5);
  expect((await runExample(page, marker, exported)).value).toBe(expected);
});

test.each([
  ["example: order\n", "[between.value, last.value]", ["draft", "live"]],
  ["example: order of functions", '[await doubled, (await client.get("n")).value]', [10, 11]],
])("the reference's %s gives the stated results", async (marker, exported, expected) => {
  expect((await runExample(REFERENCE, marker, exported)).value).toEqual(expected);
});

describe("the reference on hidden fields", () => {
  /** Zod is not a dependency. Like its objects, these drop the fields that they do not know. */
  const schemaOf = (read) => ({ read, "~standard": { validate: (all) => ({ value: read(all) }) } });
  const z = {
    number: () => schemaOf(Number),
    string: () => schemaOf(String),
    array: (item) => schemaOf((all) => all.map(item.read)),
    object: (shape) =>
      schemaOf((all) =>
        Object.fromEntries(Object.keys(shape).map((name) => [name, shape[name].read(all[name])])),
      ),
  };
  const page = readPage(REFERENCE);
  const [, example] = /hidden fields\nimport .*?\n(.*?)```/s.exec(page);
  const [, shown] = /^ {2}return (.*);$/m.exec(example);
  const rows = [...page.matchAll(/^\| `(\{ open.*)` \| (\w+)/gm)].map(([, ...cells]) => cells);

  test("has a row for each result", () => {
    expect(new Set(rows.map(([, result]) => result))).toEqual(new Set(["kept", "gone", "unclear"]));
  });

  test.each([[shown, "kept"], ...rows])("with %s, the owner is %s", async (returned, result) => {
    const running = runCode(example.replace(shown, returned), { z, console: { log() {} } });
    if (result === "unclear")
      await expect(running).rejects.toMatchObject({ code: "invalid_value" });
    else await running;
    const { open, done } = (await client.get("board")).value;
    expect([...open, ...done][0].owner).toBe(result === "gone" ? undefined : "ann");
  });
});

test("every fault test that the guarantees page cites exists", () => {
  const cells =
    readPage("docs/learn/guarantees.md").match(/(?<=^\| \d+ \|.*\| ).*(?= \|$)/gm) ?? [];
  const names = cells.join().match(/(?<=`)[\w-]+(?=`)/g) ?? [];
  expect(names).toContain("leader-kill");
  const exists = (name: string) => existsSync(`${import.meta.dir}/cluster/faults/${name}.test.ts`);
  expect(names.filter((name) => !exists(name))).toEqual([]);
});

/** Returns the documented declarations of a client source file, each with its `@example` code. */
function readDeclarations(file: string) {
  const comments = readPage(`src/client/${file}`).matchAll(/\/\*\*(.*?)\*\/\n\s*(?=([^\n]*))/gs);
  return [...comments].map(([, comment, line]) => ({
    name: `${file}: ${/(\w+)(?:[(<]| =)/.exec(line)?.[1]}`,
    isPublicCall: /^(async )?\w+[(<]/.test(line) && !comment.includes("@internal"),
    code: comment.split("@example")[1]?.replace(/^ *\* ?/gm, ""),
  }));
}

/** Serves a three-node cluster, optionally with node 4 as a learner that has caught up. */
async function startCluster(hasLearner: boolean) {
  const started = testApi({ nodes: 3 });
  api = started.api;
  if (!hasLearner) return;
  started.node.cluster.addNode().boot();
  await client.members.add(4, "node-4:9080", { learner: true, wait: true });
  started.node.run(3000);
}

describe("the client's JSDoc", () => {
  const files = readdirSync(`${import.meta.dir}/../src/client`, { recursive: true })
    .filter((file) => file.endsWith(".ts") && !file.startsWith("drivers/"))
    .toSorted();
  const examples = files.flatMap(readDeclarations).filter(({ code }) => code !== undefined);

  test("has an example for every call of the client and its sub-APIs", () => {
    const apis = [
      "client.ts",
      "namespace.ts",
      "admin/accounts.ts",
      "admin/inspection.ts",
      "coordination/leases.ts",
      "admin/members.ts",
    ];
    const calls = apis.flatMap(readDeclarations).filter(({ isPublicCall }) => isPublicCall);
    expect(calls.map(({ name }) => name)).toContain("admin/members.ts: remove");
    expect(calls.filter(({ code }) => code === undefined)).toEqual([]);
  });

  test.each(examples)("has a working example in $name", async ({ code }) => {
    if (/members|transferLeadership/.test(code)) await startCluster(code.includes("promote"));
    await client.set("config/theme", "light");
    await client.set("users/1", "alice");
    await client.accounts.add({ name: "worker" });
    // Most `for await` loops never finish, so they stop at their first output.
    const isLoop = code.includes("for await");
    const log = () => {
      if (isLoop) throw "stopped";
    };
    const scope = { createClient, console: { log }, Bun: { write: () => {} } };
    const outcome = await runCode(`${code}\nreturn "finished";`, scope).catch((error) => error);
    expect(outcome).toBe(isLoop ? "stopped" : "finished");
  });
});
