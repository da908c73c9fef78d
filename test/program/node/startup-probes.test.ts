import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { DataDirectory } from "../../../src/platform/files";
import { isSlowToLoad, StartupProbes } from "../../../src/program/node/startup-probes";
import { RESERVE_FILE } from "../../../src/store/directory/reserve";
import { freePort } from "../../cluster/harness/ports";
import { credentialsOf } from "../../support/certificates";

const host = "127.0.0.1";

test("a starting node is alive, rejects requests with the reason, and frees its port", async () => {
  const port = freePort();
  const url = `http://${host}:${port}`;
  const probes = new StartupProbes({ at: { host, port }, certificate: null });
  await probes.report("waiting for b");
  expect(await (await fetch(`${url}/livez`)).json()).toEqual({ alive: true });
  const write = await fetch(`${url}/v1/kv/livez`, { method: "PUT", body: "value" });
  expect(await write.json()).toMatchObject({
    code: "no_leader",
    detail: "this node is starting: waiting for b",
    retryable: true,
    outcome: "not_applied",
  });

  await probes.report("loading its data");
  const ready = await fetch(`${url}/readyz`);
  expect(ready.status).toBe(503);
  expect(await ready.json()).toMatchObject({
    detail: "this node is starting: loading its data",
    outcome: null,
  });

  await probes.close();
  await probes.report("too late");
  await Bun.serve({ hostname: host, port, fetch: () => new Response() }).stop(true);
});

test("probes are answered over TLS while the main thread is blocked", async () => {
  const port = freePort();
  const certificate = { credentials: credentialsOf() };
  const probes = new StartupProbes({ at: { host, port }, certificate });
  await probes.report("loading its data");
  const request = `fetch("https://${host}:${port}/livez", { tls: { rejectUnauthorized: false } })`;
  const program = `console.write(await (await ${request}).text())`;
  const { stdout } = Bun.spawnSync([process.execPath, "-e", program], { timeout: 30_000 });
  await probes.close();
  expect(stdout.toString()).toBe('{"alive":true}\n');
});

test("a port that is in use is left to its owner", async () => {
  const owner = Bun.serve({ hostname: host, port: 0, fetch: () => new Response("owner") });
  const probes = new StartupProbes({ at: { host, port: owner.port ?? 0 }, certificate: null });
  await probes.report("loading its data");
  await probes.close();
  expect(await (await fetch(owner.url)).text()).toBe("owner");
  await owner.stop(true);
});

test("4 MiB of data are slow to load, not counting the disk reserve", () => {
  const folder = mkdtempSync(join(tmpdir(), "balsa-probes-"));
  try {
    const directory = new DataDirectory(folder);
    const bytes = new Uint8Array(4 * 1024 * 1024);
    writeFileSync(join(folder, RESERVE_FILE), bytes);
    expect(isSlowToLoad(directory)).toBe(false);
    writeFileSync(join(folder, "snapshot"), bytes);
    expect(isSlowToLoad(directory)).toBe(true);
  } finally {
    rmSync(folder, { recursive: true });
  }
});
