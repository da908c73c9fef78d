/** A route that nock or msw mocks stays mocked while the other calls keep a real node busy. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Server, startServer } from "../../../src/program/embedded";
import { serve } from "../../api/rest/test-server";
import { credentialsOf } from "../../support/certificates";
import { packClient, run } from "./without-bun";

const app = mkdtempSync(join(tmpdir(), "balsa-mocks-"));
const PACKAGES = { nock13: "nock@13", nock14: "nock@14", nock15: "nock@15", msw2: "msw@2" };

const PROGRAM = `
const [url, library, when] = process.argv.slice(2);
const item = { key: "mocked", value: "mock", create_revision: 1, mod_revision: 1, version: 1 };
async function mock() {
  if (library.startsWith("nock")) {
    const { default: nock } = await import(library);
    nock(url, { allowUnmocked: true }).persist().get("/v1/kv/mocked").query(true).reply(200, item);
  } else if (library.startsWith("msw")) {
    const [{ http, HttpResponse }, { setupServer }] = await Promise.all([
      import(library),
      import(library + "/node"),
    ]);
    const handler = http.get(url + "/v1/kv/mocked", () => HttpResponse.json(item));
    setupServer(handler).listen({ onUnhandledRequest: "bypass" });
  }
}
if (when === "before") await mock();
// With a slow clock, the stream's echo is in time on a slow machine too.
const surroundings = { nowMs: () => performance.now() / 50 };
const client = (await import("@balsa/client")).createClient({ endpoints: [url], surroundings });
async function plainSets() {
  // nock 15 intercepts only new connections.
  const headers = { connection: "close" };
  const metrics = await (await fetch(url + "/metrics", { headers })).text();
  return Number(/route="\\/set",status="200"} (\\d+)/.exec(metrics)?.[1] ?? 0);
}
const before = await plainSets();
for (let count = 0; count < 200; count++) await client.set("real", count);
const streamed = (await plainSets()) - before < 200;
if (when === "later") await mock();
console.log(streamed, (await client.get("mocked"))?.value);
`;

let server: Server;
beforeAll(async () => {
  server = await startServer({ data: join(app, "data"), flags: ["--log-level", "error"] });
  writeFileSync(join(app, "package.json"), "{}");
  writeFileSync(join(app, "app.mjs"), PROGRAM);
  const aliases = Object.entries(PACKAGES).map(([alias, name]) => `${alias}@npm:${name}`);
  await run(
    app,
    "npm",
    "install",
    "--no-audit",
    "--ignore-scripts",
    await packClient(app),
    ...aliases,
  );
});
afterAll(async () => {
  await server.close();
  rmSync(app, { recursive: true });
});

const output = (library: string, when: string) =>
  run(app, "node", "app.mjs", server.url, library, when);

test("the installed package streams its calls without a mock", async () => {
  expect(await output("none", "before")).toBe("true undefined\n");
});

test.each(Object.keys(PACKAGES))("%s works before and after the client starts", async (library) => {
  expect(await output(library, "before")).toBe("false mock\n");
  expect(await output(library, "later")).toBe("true mock\n");
});

test.each(Object.keys(PACKAGES))("%s passes unmocked calls through with TLS", async (library) => {
  const { ca, ...credentials } = credentialsOf({ hosts: ["127.0.0.1"] });
  const { url } = serve("127.0.0.1", { certificate: { credentials }, acceptsPlain: true });
  writeFileSync(join(app, "ca.crt"), ca);
  const node = ["env", "NODE_EXTRA_CA_CERTS=ca.crt", "node"];
  expect(await run(app, ...node, "app.mjs", url, library, "before")).toBe("false mock\n");
});
