/** Runs the bundled client on Node, where it uses `node:http`. */
import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { serve } from "../../api/rest/test-server";
import { projectRoot } from "../../architecture/source";
import { hasPrograms } from "../../support/requirements";

test.skipIf(!hasPrograms({ node: "nodejs" }))(
  "on Node, reuses connections, classifies failures and lets the process exit",
  async () => {
    const folder = mkdtempSync(join(tmpdir(), "balsa-transport-"));
    using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
    const entrypoints = [join(projectRoot, "src/client/index.ts")];
    const text = await (await Bun.build({ entrypoints, target: "browser" })).outputs[0].text();
    // Bundlers for browsers would try to resolve an import of Node's modules.
    expect(text).not.toMatch(/(from|import\(|require\()\s*"(node:)?https?"/);
    const bundle = join(folder, "client.mjs");
    await Bun.write(bundle, text);
    const program = join(import.meta.dir, "node-transport-program.mjs");
    const child = Bun.spawn(["node", program, bundle, serve().url], { stderr: "pipe" });
    expect(await child.stderr.text()).toBe("");
    expect(await child.stdout.json()).toEqual({
      keepAlive: {
        connections: 1,
        headers: [
          "accept",
          "accept-encoding",
          "authorization",
          "cache-control",
          "connection",
          "host",
          "user-agent",
        ],
        value: "é",
      },
      compressed: {
        values: Array(3).fill("é"),
        batch: ["é", "é"],
        corrupt: "unexpected_answer unknown",
        cutOff: "no_answer unknown",
      },
      sharedSignal: { listeners: 0, chained: 0, codes: ["aborted"] },
      onceOnOwnConnection: 2,
      refused: "unreachable not_applied",
      broken: Array(4).fill("no_answer unknown"),
      otherServers: Array(2).fill("unexpected_answer unknown"),
      aborted: "aborted unknown",
      node: { values: [true, 1, [7]], watched: 1, invalidHeader: "invalid_request not_applied" },
      hasPromiseHooks: false,
      configuredAgent: { byDefault: 0, withConnect: 1, composed: 2, wrapped: 3, withFactory: 4 },
      replacedFetch: "mocked",
    });
    expect(await child.exited).toBe(0);
  },
);
