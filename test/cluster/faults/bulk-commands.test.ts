/** `import` and `rollback` as real processes, with much data. */
import { expect, test } from "bun:test";
import { appendFileSync, mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { TXN_BYTES_MAX } from "../../../src/model/limits";
import { type Cluster, withCluster } from "../harness/cluster";
import { spawnBalsa } from "../harness/command";

const MiB = 2 ** 20;
const SCENARIO_MS_MAX = 180_000;

function withFile(work: (cluster: Cluster, file: string) => Promise<void>) {
  const folder = mkdtempSync(join(tmpdir(), "balsa-bulk-"));
  return withCluster({ size: 1 }, (cluster) => work(cluster, join(folder, "keys.jsonl"))).finally(
    () => rmSync(folder, { recursive: true }),
  );
}

async function run(cluster: Cluster, ...args: string[]) {
  const child = spawnBalsa(cluster.nodes, [...args, "--json", "--timeout", "60s"]);
  const [out, err] = await Promise.all([child.stdout.text(), child.stderr.text()]);
  expect(await child.exited, err).toBe(0);
  return { out, peakBytes: child.resourceUsage().maxRSS };
}

async function deleteAndRollBack(cluster: Cluster, prefix: string) {
  const { revision } = JSON.parse((await run(cluster, "delete", "--prefix", prefix)).out);
  const span = ["--to-revision", `${revision - 1}`, "--from-revision", `${revision}`];
  return run(cluster, "rollback", "--all", ...span, "--yes");
}

const line = (key: string, value: unknown) => `${JSON.stringify({ key, value })}\n`;

test(
  "200 MB of jobs are in memory at most once",
  () =>
    withFile(async (cluster, file) => {
      for (let id = 0; id < 10_000; id++) {
        const state = line(`mail/ready/${`${id}`.padStart(24, "0")}/${id}`, { attempts: 0 });
        appendFileSync(file, line(`mail/jobs/${id}`, "v".repeat(20_000)) + state);
      }
      expect((await run(cluster, "import", file)).peakBytes).toBeWithin(200e6, 400 * MiB);
      expect((await deleteAndRollBack(cluster, "mail/ready/")).peakBytes).toBeLessThan(300 * MiB);
    }),
  SCENARIO_MS_MAX,
);

test(
  "the largest text is written although JSON escapes every byte",
  () =>
    withFile(async (cluster, file) => {
      const input = line("zeros", "\0".repeat(TXN_BYTES_MAX));
      appendFileSync(file, input);
      await run(cluster, "import", file);
      await deleteAndRollBack(cluster, "zeros");
      expect((await run(cluster, "export", "zeros")).out === input).toBe(true);
    }),
  SCENARIO_MS_MAX,
);
