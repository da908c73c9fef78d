/** `balsa/simulation` uses nothing that only Bun has. */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { EXPECTED, runScenario } from "./portable-scenario";

test("on Node, a cluster fails over, restores snapshots and serves clients as on Bun", async () => {
  const entry = join(import.meta.dir, "on-node-program.ts");
  const bundle = Bun.spawnSync([process.execPath, "build", "--target=node", entry]);
  expect(bundle.stderr.toString()).toBe("");

  const node = Bun.spawn(["node", "--input-type=module"], { stdin: bundle.stdout, stderr: "pipe" });
  const [output, errors] = await Promise.all([node.stdout.text(), node.stderr.text()]);
  expect({ code: await node.exited, errors }).toEqual({ code: 0, errors: "" });
  const stored = { isLogCompacted: true, texts: Array(3).fill("\uFEFFhello 🌍") };
  const client = await runScenario();
  expect(client.observed).toEqual(EXPECTED);
  expect(JSON.parse(output)).toEqual({
    runtime: "node",
    client,
    messages: stored,
    streams: stored,
  });
}, 60_000);
