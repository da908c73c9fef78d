/** Builds and runs an application in each host, with the packed client and its default options. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { projectRoot } from "../../../architecture/source";
import { readPage } from "../../../support/markdown";
import { packClient } from "../without-bun";
import { type Application, withApplication } from "./application";

const TSC = join(projectRoot, "node_modules/.bin/tsc");
const TSC_OPTIONS = ["--strict", "--module", "nodenext", "--types", "node", "--skipLibCheck"];

const folder = mkdtempSync(join(tmpdir(), "balsa-hosts-"));
let packedClient = "";
beforeAll(async () => {
  packedClient = await packClient(folder);
});
afterAll(() => rmSync(folder, { recursive: true }));

function testHost(
  name: string,
  source: string,
  packages: readonly string[],
  scenario: (app: Application) => Promise<void>,
): void {
  test(name, () => withApplication({ source, packages: [packedClient, ...packages] }, scenario));
}

const NEXT = ["next@16.5.3", "react@19.3.1", "react-dom@19.3.1"];
testHost("Next.js: pages, routes and middleware", "next", NEXT, async (app) => {
  expect(await app.run("next", "build")).not.toContain("Node.js API is used");
  await app.serve("next", "start", "--hostname", "127.0.0.1");
  for (const path of ["/", "/route", "/edge", "/middleware"]) await app.checkRoute(path);
  for (const value of ["first", "second"]) {
    await app.client.set("fixed", value);
    expect(await app.request("/fixed")).toBe(value);
  }
});

testHost("Nitro: a route and a storage mount", "nitro", ["nitropack@2.14.0"], async (app) => {
  await app.run("nitro", "build");
  // The build must contain the client.
  rmSync(join(app.folder, "node_modules"), { recursive: true });
  await app.serve("node", ".output/server/index.mjs");
  await app.checkRoute("/");
  expect(await app.request("/storage", { value: "dark" })).toBe("dark");
  await app.client.set("unstorage/data:theme", "light");
  expect(await app.request("/storage")).toBe("light");
});

const workerdConfig = ({ endpoint, port }: Application, flags: readonly string[]) => `
using Workerd = import "/workerd/workerd.capnp";
const config :Workerd.Config = (
  services = [
    (name = "main", worker = (
      modules = [(name = "bundle.js", esModule = embed "bundle.js")],
      compatibilityDate = "2025-10-01",
      compatibilityFlags = ${JSON.stringify(flags)},
      globalOutbound = "balsa",
    )),
    (name = "balsa", external = (address = "${endpoint}", http = ())),
  ],
  sockets = [(name = "http", address = "127.0.0.1:${port}", http = (), service = "main")],
);`;

for (const flags of [[], ["nodejs_compat"]]) {
  const name = `workerd ${flags.length === 0 ? "without" : "with"} Node's modules`;
  testHost(name, "workerd", ["workerd@1.20261211.1"], async (app) => {
    const entrypoints = [join(app.folder, "worker.mjs")];
    const { outputs } = await Bun.build({ entrypoints, conditions: ["workerd"] });
    app.write("bundle.js", await outputs[0].text());
    app.write("config.capnp", workerdConfig(app, flags));
    await app.serve("workerd", "serve", "config.capnp");
    await app.checkRoute("/");
  });
}

testHost("Deno", "deno", ["deno@2.9.6"], async (app) => {
  const permissions = ["--allow-net=127.0.0.1", "--allow-env"];
  await app.serve("deno", "run", "--cached-only", ...permissions, "server.mjs");
  await app.checkRoute("/");
});

const EXPRESS = ["express@5.3.0", "express-session@1.19.0"];
testHost("Express: a route and sessions", "express", EXPRESS, async (app) => {
  await app.serve("node", "server.mjs");
  await app.checkRoute("/");
  const cookie = (await app.fetch("/session")).headers.get("set-cookie")?.split(";")[0] ?? "";
  const visit = async () => (await app.fetch("/session", { cookie })).text();
  expect(await visit()).toBe("result(2)");
  expect((await app.client.deletePrefix("sessions/")).deleted).toBe(1);
  expect(await visit()).toBe("result(1)");
});

testHost("Express, with the manual's login", "express", EXPRESS, async (app) => {
  const [, code = ""] =
    /\/\/ example: express\n(.*?)```/s.exec(readPage("docs/applications/sessions.md")) ?? [];
  const setup = `import { createClient } from "@balsa/client";
    import express from "express";
    const [app, client] = [express(), createClient()];
    process.env.SESSION_SECRET = "for tests";`;
  app.write("login.mjs", `${setup}\n${code}\napp.listen(Number(process.env.PORT), "127.0.0.1");`);
  await app.serve("node", "login.mjs");
  expect(await (await app.fetch("/me")).text()).toBe("Sign in first");
  const options = { method: "POST", redirect: "manual" } as const;
  const login = await fetch(`http://127.0.0.1:${app.port}/login`, options);
  // A browser follows the redirect without waiting for its body.
  const cookie = login.headers.get("set-cookie")?.split(";")[0] ?? "";
  expect(await (await app.fetch(login.headers.get("location"), { cookie })).text()).toBe("ann");
});

const HONO = ["hono@4.13.28", "@hono/node-server@2.1.13", "@types/node@26.6.13"];
testHost("Hono, with the manual's sessions and rate limit", "hono", HONO, async (app) => {
  const [, code = ""] =
    /\/\/ example: hono\n(.*?)```/s.exec(readPage("docs/applications/frameworks.md")) ?? [];
  app.write("app.ts", code);
  await app.run(TSC, ...TSC_OPTIONS, "app.ts");
  await app.serve("node", "server.mjs");
  const login = await app.fetch("/login", {}, "POST");
  const cookie = login.headers.get("set-cookie")?.split(";")[0] ?? "";
  expect(await (await app.fetch("/me", { cookie })).json()).toEqual({ user: "ann" });
  await app.fetch("/logout", { cookie }, "POST");
  for (const invalid of [cookie, "session=", ""]) {
    expect((await app.fetch("/me", { cookie: invalid })).status).toBe(401);
  }
  await app.client.set("calls/127.0.0.1", 100, { ttlMs: 600_000 });
  const refused = await app.fetch("/me");
  expect(refused.status).toBe(429);
  expect(Number(refused.headers.get("retry-after"))).toBeWithin(1, 601);
});

const JEST = ["jest@30.5.2", "jest-environment-jsdom@30.5.2"];
testHost("jest, on Node and under jsdom", "jest", JEST, async (app) => {
  expect(await app.run("jest", "--runInBand", "--no-cache")).toMatch(/Tests: +4 passed, 4 total/);
});

const OPEN_TELEMETRY = [
  "@opentelemetry/api@1.9.0",
  "@opentelemetry/sdk-trace-node@2.12.2",
  "@types/node@26.6.13",
];
testHost("OpenTelemetry, with the manual's lines", "otel", OPEN_TELEMETRY, async (app) => {
  const [, code = ""] =
    /\/\/ example: tracing\n(.*?)```/s.exec(readPage("docs/reference/client-reference.md")) ?? [];
  app.write("tracing.ts", code);
  await app.run(TSC, ...TSC_OPTIONS, "tracing.ts");
  const attributesOf = (name: string) => ({
    "db.system.name": "balsa",
    "db.operation.name": name,
    "server.address": "127.0.0.1",
    "server.port": Number(app.endpoint.split(":")[1]),
  });
  const failed = { ...attributesOf("delete"), "error.type": "precondition_failed" };
  expect(JSON.parse(await app.run("node", "program.mjs"))).toEqual([
    { name: "set", parent: "first", status: 0, attributes: attributesOf("set") },
    { name: "delete", parent: "second", status: 2, attributes: failed },
  ]);
});

test("the programs of the manual's first pages compile as TypeScript, and run", () =>
  withApplication({ source: "manual", packages: [packedClient] }, async (app) => {
    const [, first = ""] = /```js\n(.*?)```/s.exec(readPage("docs/learn/getting-started.md")) ?? [];
    const [, second = ""] = /```ts\n(.*?)```/s.exec(readPage("docs/applications/client.md")) ?? [];
    const local = (code: string) =>
      code.replace('"balsa"', '"@balsa/client"').replace(/\{ endpoints: .*? \}/, "");
    app.write("first.ts", local(first));
    app.write("second.ts", local(second));
    await app.run(TSC, "-p", ".");
    expect(await app.run("node", "first.js")).toBe("{ theme: 'dark' }\nvisit 1\n");
    expect(await app.run("node", "second.js")).toBe("");
  }));
