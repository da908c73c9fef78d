/** Scheduled backups go to a real S3 server, and a new cluster is founded from there. */
import { afterAll, beforeAll, expect, test } from "bun:test";
import { mkdirSync, mkdtempSync, readdirSync, rmSync, statSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseName } from "../../../src/actors/backups/backup-names";
import { createClient } from "../../../src/client";
import { hasPrograms } from "../../support/requirements";
import { seededRandom } from "../../support/seeded-random";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { type Cluster, withCluster } from "../harness/cluster";
import { balsa } from "../harness/command";
import { eventually } from "../harness/deadline";
import { freePort } from "../harness/ports";
import { hasPrometheus, Prometheus } from "../harness/prometheus";

const hasMinio = hasPrograms({ minio: "minio-server" }, "conda-forge");

const credentials = { accessKeyId: "balsa-test", secretAccessKey: "balsa-test-secret" };
const FOLDER = "s3://backups/of the test/";
const SCHEDULE = ["--backup-every", "1s", "--backup-keep", "2", "--election-timeout", "1500ms"];

/** Forwards requests to the server, unless uploads are set to fail. */
function startProxy(upstream: string) {
  const faults = { failsUploads: false };
  const server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const { headers, method } = request;
      const { pathname, search, searchParams } = new URL(request.url);
      const body = method === "PUT" || method === "POST" ? await request.arrayBuffer() : null;
      // The first part of a large upload succeeds, so the upload fails halfway.
      if (faults.failsUploads && method === "PUT" && searchParams.get("partNumber") !== "1") {
        const error = "<Error><Code>QuotaExceeded</Code><Message>It is full.</Message></Error>";
        return new Response(error, { status: 400 });
      }
      return fetch(upstream + pathname + search, { body, headers, method, decompress: false });
    },
  });
  return { faults, server };
}

const root = mkdtempSync(join(tmpdir(), "balsa-s3-"));
const address = `127.0.0.1:${freePort()}`;
const bucket = new Bun.S3Client({
  ...credentials,
  endpoint: `http://${address}`,
  bucket: "backups",
});
const proxy = startProxy(`http://${address}`);
const variables = {
  S3_ENDPOINT: proxy.server.url.origin,
  S3_ACCESS_KEY_ID: credentials.accessKeyId,
  S3_SECRET_ACCESS_KEY: credentials.secretAccessKey,
};
let server: Bun.Subprocess | null = null;

beforeAll(async () => {
  if (!hasMinio) return;
  mkdirSync(join(root, "data", "backups"), { recursive: true });
  server = Bun.spawn(["minio", "server", join(root, "data"), "--address", address], {
    env: {
      HOME: root,
      PATH: process.env.PATH,
      MINIO_BROWSER: "off",
      MINIO_UPDATE: "off",
      MINIO_ROOT_USER: credentials.accessKeyId,
      MINIO_ROOT_PASSWORD: credentials.secretAccessKey,
    },
    stdio: ["ignore", "ignore", "ignore"],
  });
  await eventually("the S3 server", EVENT_MS_MAX, () => bucket.list());
  // Nodes and commands inherit them.
  Object.assign(process.env, variables);
});

afterAll(async () => {
  for (const name of Object.keys(variables)) delete process.env[name];
  server?.kill("SIGKILL");
  await Promise.all([server?.exited, proxy.server.stop(true)]);
  rmSync(root, { recursive: true, force: true });
});

const clientOf = ({ nodes }: Cluster) =>
  createClient({
    endpoints: nodes.map(({ apiPort }) => `127.0.0.1:${apiPort}`),
    timeoutMs: EVENT_MS_MAX,
  });

const listObjects = async () =>
  ((await bucket.list()).contents ?? []).map(({ key }) => key.replace("of the test/", ""));

/** Writes a key, and waits until `list` has a backup of it and `count` names in all. */
async function backedUp(cluster: Cluster, list: () => Promise<string[]>, count: number) {
  const { revision } = await clientOf(cluster).set("latest", count);
  return eventually(`a backup of revision ${revision}`, EVENT_MS_MAX, async () => {
    const names = await list();
    const name = names.find((one) => one.includes(`-r${revision}-`) && one.endsWith(".backup"));
    return name !== undefined && names.length === count ? name : null;
  });
}

async function leaderMetric(cluster: Cluster, name: string): Promise<number> {
  const response = await fetch(`http://127.0.0.1:${(await cluster.leader()).apiPort}/metrics`);
  return Number((await response.text()).match(`\nbalsa_backup_${name}\\S* (\\d+)`)?.[1]);
}

/** Fills the store with values that do not compress, so that an upload has several parts. */
async function writeLargeValues(cluster: Cluster): Promise<Uint8Array> {
  const random = seededRandom("s3");
  let value = new Uint8Array();
  for (let at = 0; at < 10; at++) {
    value = new Uint8Array(1_000_000).map(() => random.below(256));
    await clientOf(cluster).set(`large/${at}`, value);
  }
  return value;
}

async function expectFailedUploads(cluster: Cluster): Promise<void> {
  proxy.faults.failsUploads = true;
  const before = await listObjects();
  const failures = await leaderMetric(cluster, "failures_total");
  await clientOf(cluster).set("latest", "not backed up");
  await eventually("two failures", EVENT_MS_MAX, async () =>
    (await leaderMetric(cluster, "failures_total")) >= failures + 2 ? true : null,
  );
  expect(await leaderMetric(cluster, "age_seconds")).toBeGreaterThan(0);
  expect(await listObjects()).toEqual(before);
  expect((await cluster.leader()).log()).toContain("a scheduled backup failed: S3 error");
  proxy.faults.failsUploads = false;
}

test.skipIf(!hasMinio)("a backup in S3 survives failed uploads and founds a cluster", async () => {
  await bucket.write("of the test/notes.txt", "not a backup");
  let revision = 0;
  let large: Uint8Array = new Uint8Array();
  await withCluster({ flags: ["--backup-to", FOLDER, ...SCHEDULE] }, async (cluster) => {
    await cluster.caughtUp();
    await eventually("a first backup", EVENT_MS_MAX, async () => (await listObjects())[1] ?? null);
    await backedUp(cluster, listObjects, 3);
    await expectFailedUploads(cluster);
    large = await writeLargeValues(cluster);
    await backedUp(cluster, listObjects, 3);
    await expectFailedUploads(cluster);
    await (await cluster.leader()).kill();
    revision = parseName(await backedUp(cluster, listObjects, 3)).revision;
    await eventually("an age of 0", EVENT_MS_MAX, async () =>
      (await leaderMetric(cluster, "age_seconds")) === 0 ? true : null,
    );
  });
  expect(await listObjects()).toContain("notes.txt");

  // After a slow upload, a follower has stored the same revision too.
  const listed = await balsa([], ["backup", "list", FOLDER]);
  const [, newest] = listed.out.split("\n")[1].split(FOLDER);
  expect(parseName(newest)).toMatchObject({ name: newest, revision });

  const verified = await balsa([], ["backup", "verify", FOLDER + newest]);
  expect(verified).toMatchObject({ code: 0, out: expect.stringContaining("restores 12 keys") });
  const missing = await balsa([], ["backup", "verify", `${FOLDER}missing`]);
  expect(missing).toMatchObject({ code: 1, err: expect.stringContaining("NoSuchKey") });

  await withCluster({ flags: ["--restore", FOLDER] }, async (restored) => {
    await restored.caughtUp();
    expect((await clientOf(restored).get("latest"))?.value).toBe(3);
    expect((await clientOf(restored).get("large/9"))?.value).toEqual(new Uint8Array(large));
    // A restart keeps the flag, but must not need the object.
    await bucket.delete(`of the test/${newest}`);
    await restored.node(1).kill();
    restored.node(1).start();
    await restored.catchesUp(restored.node(1));
  });
});

test.skipIf(!hasMinio || !hasPrometheus)("a failed upload raises the alerts", () => {
  const alerts = ["BalsaBackupFailing", "BalsaBackupTooOld"];
  const flags = ["--backup-to", "s3://backups/alerts", ...SCHEDULE];
  const list = async () => (await listObjects()).filter((name) => name.startsWith("alerts/"));
  return withCluster({ size: 1, flags }, async (cluster) => {
    await using prometheus = await Prometheus.scraping([cluster.node(1).apiPort]);
    await eventually("a first backup", EVENT_MS_MAX, async () => (await list())[0] ?? null);
    await backedUp(cluster, list, 2);
    const before = await list();
    await prometheus.clear(alerts);
    proxy.faults.failsUploads = true;
    await clientOf(cluster).set("latest", "not backed up");
    await prometheus.firing(alerts);
    expect(await list()).toEqual(before);
    proxy.faults.failsUploads = false;
    await prometheus.clear(alerts);
    expect(await list()).not.toEqual(before);
  });
});

test("backups go to a directory, and history keeps its times across a crash", () => {
  const folder = join(root, "new", "folder");
  const list = async () => readdirSync(folder);
  return withCluster({ size: 1, flags: ["--backup-to", folder, ...SCHEDULE] }, async (cluster) => {
    await eventually(
      "a first backup",
      EVENT_MS_MAX,
      async () => (await list()).find((name) => name.endsWith(".backup")) ?? null,
    );
    await backedUp(cluster, list, 2);
    const { items } = await clientOf(cluster).history("latest");
    expect(Math.abs(Date.parse(items[0]?.time ?? "") - Date.now())).toBeLessThan(EVENT_MS_MAX);
    await clientOf(cluster).snapshot();
    await cluster.node(1).kill();
    cluster.node(1).start();
    expect((await clientOf(cluster).history("latest")).items).toEqual(items);
    const file = join(folder, await backedUp(cluster, list, 2));
    expect(statSync(file).mode & 0o777).toBe(0o600);
    expect((await balsa([], ["backup", "verify", file])).out).toContain("restores 2 keys");
  });
});
