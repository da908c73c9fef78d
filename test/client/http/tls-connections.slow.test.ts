/** Runs the bundled client with certificates behind relays that delay and drop connections. */
import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { serve } from "../../api/rest/test-server";
import { projectRoot } from "../../architecture/source";
import { credentialsOf } from "../../support/certificates";
import { hasPrograms } from "../../support/requirements";

const folder = mkdtempSync(join(tmpdir(), "balsa-tls-connections-"));
afterAll(() => rmSync(folder, { recursive: true }));

async function runOn(runtime: string, bundle: string) {
  const credentials = credentialsOf({ hosts: ["127.0.0.1"] });
  const { url } = serve("127.0.0.1", { certificate: { credentials }, acceptsPlain: false });
  const program = join(import.meta.dir, "tls-connections-program.mjs");
  const own = JSON.stringify(credentialsOf({ name: "app" }));
  const child = Bun.spawn([runtime, program, bundle, new URL(url).port, own], { stderr: "pipe" });
  expect(await child.stderr.text(), runtime).toBe("");
  expect(await child.stdout.json(), runtime).toEqual({
    slowHandshakes: "up",
    slowBalancer: "up",
    stuckHandshakes: "up",
    endedAttempt: { connections: 1 },
    renewalBesideWatch: { newConnections: 0 },
    lastLease: { isKeptBefore: true, isKeptAfter: false },
    probesDuringHandshake: 0,
    renewalAfterClose: 0,
    renewalAfterDrop: 1,
    onlyAttemptAfterDrop: 0,
    grantAfterDrop: 0,
  });
}

test("on Node and Bun, handshakes outlive attempts, and leases keep a connection", async () => {
  const entrypoints = [join(projectRoot, "src/client/index.ts")];
  const { outputs } = await Bun.build({ entrypoints, target: "browser" });
  const bundle = join(folder, "client.mjs");
  writeFileSync(bundle, await outputs[0].text());
  const runtimes = [process.execPath, ...(hasPrograms({ node: "nodejs" }) ? ["node"] : [])];
  await Promise.all(runtimes.map((runtime) => runOn(runtime, bundle)));
});
