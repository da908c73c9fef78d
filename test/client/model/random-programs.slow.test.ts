/**
 * Results never depend on the path that a call takes. The programs vary the call, the namespace,
 * the schema, the keys and values, batching, what functions await, and which calls they await.
 * `PROGRAMS` sets their number.
 */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type Server, startServer } from "../../../src/program/embedded";
import { seededRandom } from "../../support/seeded-random";
import { runPrograms } from "./random-programs";

const count = Number(process.env.PROGRAMS ?? 10);
const firstSeed = seededRandom("client programs").seed * 1000;
const folder = mkdtempSync(join(tmpdir(), "balsa-programs-"));
let server: Server;

beforeAll(async () => {
  server = await startServer({ data: join(folder, "data"), flags: ["--log-level", "error"] });
});
afterAll(async () => {
  await server.close();
  rmSync(folder, { recursive: true });
});

test("random programs get the model's results through fetch", async () => {
  expect(await runPrograms(server.url, firstSeed, count)).toEqual([]);
});

test.each([
  ["through node:http", ""],
  ["without AsyncLocalStorage", "delete process.getBuiltinModule"],
])("random programs get the model's results %s", async (_, preload) => {
  const entrypoints = [join(import.meta.dir, "random-programs.ts")];
  const bundle = join(folder, "programs.mjs");
  await Bun.write(bundle, (await Bun.build({ entrypoints, target: "node" })).outputs[0]);
  const words = [bundle, server.url, `${firstSeed + count}`, `${count}`];
  const child = Bun.spawn(["node", "--import", `data:text/javascript,${preload}`, ...words], {
    stderr: "pipe",
  });
  expect(await child.stderr.text()).toBe("");
  expect(await child.stdout.json()).toEqual([]);
});
