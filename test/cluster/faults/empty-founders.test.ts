/** Founders with `--id` whose volumes are missing, on real nodes. */
import { expect, test } from "bun:test";
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { listBackups } from "../../../src/program/recovery/backups";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { type Cluster, withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import type { NodeProcess } from "../harness/node-process";
import { preloading, withVariables } from "../harness/wrappers";

const TIMEOUT_MS = 120_000;
const storeIn = (folder: string) => join(folder, "store");
const flags = (folder: string) => ["--backup-to", storeIn(folder), "--backup-every", "1s"];

const waitsFor = ({ apiPort }: NodeProcess, text: string) =>
  eventually(`a node to report "${text}"`, EVENT_MS_MAX, async () => {
    const response = await fetch(`http://127.0.0.1:${apiPort}/readyz`);
    return (response.status === 503 && (await response.text()).includes(text)) || null;
  });

/** Writes a key, waits for its backup, and then stops all nodes and moves their data away. */
async function loseVolumes(cluster: Cluster): Promise<void> {
  const { revision } = await cluster.write(cluster.node(1), "key", "kept");
  await eventually("a backup", EVENT_MS_MAX, async () => {
    const [latest] = await listBackups(storeIn(cluster.folder), {});
    return latest && latest.revision >= revision ? latest : null;
  });
  for (const node of cluster.nodes) {
    await node.kill();
    renameSync(node.options.dataDirectory, `${node.options.dataDirectory}-volume`);
  }
}

test(
  "they wait beside their backups, and notice late volumes",
  () =>
    withCluster({ flags }, async (cluster) => {
      await loseVolumes(cluster);
      cluster.start();
      for (const node of cluster.nodes) await waitsFor(node, "--backup-to has a backup");
      for (const node of cluster.nodes) node.signal("SIGSTOP");
      for (const { options } of cluster.nodes) {
        rmSync(options.dataDirectory, { recursive: true });
        renameSync(`${options.dataDirectory}-volume`, options.dataDirectory);
      }
      for (const node of cluster.nodes) node.signal("SIGCONT");
      await cluster.writable();
      expect((await cluster.read(cluster.node(1), "key")).value).toBe("kept");
    }),
  TIMEOUT_MS,
);

test(
  "one waits while S3 fails, and starts once that shows no backups",
  () =>
    withCluster({ size: 1, flags }, async (cluster) => {
      await loseVolumes(cluster);
      let isDown = true;
      const respond = () =>
        new Response("<ListBucketResult></ListBucketResult>", { status: isDown ? 503 : 200 });
      await using s3 = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: respond });
      const access = { S3_ACCESS_KEY_ID: "id", S3_SECRET_ACCESS_KEY: "secret" };
      const wrapper = withVariables({ ...access, S3_ENDPOINT: s3.url.origin });
      cluster.restarted(cluster.node(1), { flags: ["--backup-to", "s3://b/p"], wrapper });
      await waitsFor(cluster.node(1), "--backup-to cannot be listed");
      isDown = false;
      await cluster.writable();
    }),
  TIMEOUT_MS,
);

test(
  "one restores the backup, but not with a clock that was reset",
  () =>
    withCluster({ size: 1, flags }, async (cluster) => {
      await loseVolumes(cluster);
      const clock = join(cluster.folder, "clock.ts");
      writeFileSync(clock, "Date.now = () => 86_400_000;");
      const restoring = [...flags(cluster.folder), "--restore", storeIn(cluster.folder)];
      cluster.restarted(cluster.node(1), { flags: restoring, wrapper: preloading(clock) });
      expect(await cluster.node(1).exitCode(EVENT_MS_MAX)).toBe(2);
      expect(cluster.node(1).log()).toContain("set the clock");
      cluster.restarted(cluster.node(1), { wrapper: [] });
      await cluster.writable();
      expect((await cluster.read(cluster.node(1), "key")).value).toBe("kept");
    }),
  TIMEOUT_MS,
);
