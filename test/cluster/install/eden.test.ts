/** Compiles and runs a program that uses Eden with `balsa/api`, outside the checkout. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { devDependencies } from "../../../package.json";
import { projectRoot } from "../../architecture/source";
import { withCluster } from "../harness/cluster";
import { pack, run } from "./without-bun";

const app = mkdtempSync(join(tmpdir(), "balsa-eden-"));
afterAll(() => rmSync(app, { recursive: true }));

const PROGRAM = `
import { treaty } from "@elysiajs/eden";
import type { Api } from "balsa/api";
declare const process: { argv: string[] };
const api = treaty<Api>(process.argv[2], { parseDate: false });

async function main() {
  const set = await api.set.post({ key: "a/b", value: "2030-01-01" });
  if (set.error) throw set.error;
  const revision: number = set.data.revision;
  const key = encodeURIComponent("a/b");
  const found = await api.v1.kv({ key }).get({ query: { consistency: "stale" } });
  console.log(found.data?.value, found.data?.mod_revision === revision);
  const { error } = await api.v1.kv({ key }).put({ n: 1 }, { headers: { "If-None-Match": "*" } });
  if (error?.status === 412) console.log(error.value.code);
  const bytes = api.v1.kv({ key: "bytes" });
  const headers = { "content-type": "application/octet-stream" };
  await bytes.put(undefined, { headers, fetch: { body: new Uint8Array([1, 2]) } });
  console.log((await bytes.get()).data?.value);
  const txn = await api.v1.txn.post({ then: [{ then: [{ increment: "n", by: 2 }] }] });
  console.log(txn.data?.succeeded, (await api.cluster.status.get()).data?.leader?.id);
  console.log((await api.v1.kv.get({ query: { prefix: "a/", limit: 1 } })).data?.items[0].key);
  const lease = (await api.v1.leases.post({ ttl: "1h" })).data?.lease ?? "";
  console.log((await api.v1.leases({ lease }).delete()).status);
  const stop = new AbortController();
  const query = { prefix: ["a/"], from: revision };
  const watch = await api.v1.watch.get({ query, fetch: { signal: stop.signal } });
  for await (const { event, id } of watch.data ?? []) {
    if (event !== "change") continue;
    console.log(event, id === revision);
    break;
  }
  stop.abort();
}
void main();

export const copy = (value: unknown) => api.v1.kv({ key: "a" }).put(value);

export async function mistakes() {
  // @ts-expect-error The key is missing.
  api.set.post({ value: 1 });
  // @ts-expect-error A key is a string.
  api.set.post({ key: 1, value: 1 });
  // @ts-expect-error Eden cannot call this route.
  api.get({ key: "a" });
  // @ts-expect-error There is no such route.
  api.v1.nothing.get();
  // @ts-expect-error There is no such consistency.
  api.v1.kv({ key: "a" }).get({ query: { consistency: "eventual" } });
  // @ts-expect-error Nested operations are typed too.
  api.v1.txn.post({ then: [{ then: [{ increment: "n", by: "2" }] }] });
  // @ts-expect-error The fencing token is missing.
  api.v1.locks({ name: "a" }).delete();
  const { data, error } = await api.v1.kv({ key: "a" }).get();
  // @ts-expect-error A version is a number.
  data?.version satisfies string | undefined;
  // @ts-expect-error There is no such field.
  error?.value.nothing;
}
`;
const OUTPUT = "2030-01-01 true\nprecondition_failed\nAQI=\ntrue 1\na/b\n200\nchange true\n";

test("Eden is typed and works with the installed package, beside another Elysia", async () => {
  const compilerOptions = { strict: true, module: "nodenext", skipLibCheck: true, types: [] };
  writeFileSync(join(app, "package.json"), "{}");
  writeFileSync(join(app, "tsconfig.json"), JSON.stringify({ compilerOptions }));
  for (const file of ["app.mts", "app.cts"]) writeFileSync(join(app, file), PROGRAM);
  const eden = `@elysiajs/eden@${devDependencies["@elysiajs/eden"]}`;
  const packages = [await pack(app), eden, "elysia@1.4.28"];
  await run(
    app,
    "npm",
    "install",
    "--no-audit",
    "--ignore-scripts",
    "--omit=optional",
    ...packages,
  );
  await run(app, join(projectRoot, "node_modules/.bin/tsc"), "-p", app);
  await withCluster({ size: 1 }, async (cluster) => {
    const url = `http://127.0.0.1:${cluster.node(1).apiPort}`;
    expect(await run(app, "node", "app.mjs", url)).toBe(OUTPUT);
    expect(await run(app, "node", "app.cjs", url)).toBe(OUTPUT);
    expect(await run(app, process.execPath, "app.mts", url)).toBe(OUTPUT);
  });
});
