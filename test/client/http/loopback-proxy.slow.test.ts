/** On Node and Deno, `fetch` can send even a request for loopback to the environment's proxy. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { serve } from "../../api/rest/test-server";
import { projectRoot } from "../../architecture/source";
import { hasPrograms } from "../../support/requirements";
import { runProgram } from "../../support/run-program";

/** A replaced `fetch` stands in for one that uses the proxy, and counts its calls. */
const PROGRAM = `
let proxied = 0;
const direct = fetch;
const { createClient } = await import("./client.mjs");
globalThis.fetch = (...args) => (proxied++, direct(...args));
const endpoints = [process.argv[2]];
await createClient({ endpoints, token: "secret" }).set("k", 1);
await createClient({ endpoints }).accounts.add({ name: "ann" });
console.log(proxied);`;

test.skipIf(!hasPrograms({ node: "nodejs" }))(
  "a credential for loopback bypasses a fetch that uses the proxy variables",
  async () => {
    const cwd = mkdtempSync(join(tmpdir(), "balsa-proxy-"));
    using _ = { [Symbol.dispose]: () => rmSync(cwd, { recursive: true }) };
    const entrypoints = [join(projectRoot, "src/client/index.ts")];
    const { outputs } = await Bun.build({ entrypoints, target: "browser" });
    await Bun.write(join(cwd, "client.mjs"), outputs[0]);
    await Bun.write(join(cwd, "program.mjs"), PROGRAM);
    const countProxied = async (NODE_USE_ENV_PROXY) => {
      const env = { PATH: process.env.PATH, NODE_USE_ENV_PROXY };
      return (await runProgram(["node", "program.mjs", serve().url], { cwd, env })).stdout;
    };
    expect([await countProxied("1"), await countProxied("0")]).toEqual(["0\n", "2\n"]);
  },
);
