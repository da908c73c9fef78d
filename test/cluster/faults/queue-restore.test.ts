/** A backup that is taken beside running workers restores a job of every kind. */
import { expect, test } from "bun:test";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createClient } from "../../../src/client";
import { addEveryKind, expectRestingKinds, type PostJob } from "../../program/cli/job-kinds";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { until } from "../../support/until";
import { type Cluster, withCluster } from "../harness/cluster";
import { balsa } from "../harness/command";

function connect(cluster: Cluster) {
  const endpoint = `http://127.0.0.1:${cluster.node(1).apiPort}`;
  const post: PostJob = async (route, body) => {
    const headers = { "content-type": "application/json" };
    const request = { method: "POST", headers, body: JSON.stringify(body) };
    return (await fetch(`${endpoint}/v1/jobs/${route}`, request)).json();
  };
  return { client: createClient({ endpoints: [endpoint], timeoutMs: EVENT_MS_MAX }), post };
}

test("a restore keeps every kind of job, and the claimed ones run again", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "balsa-jobs-"));
  const file = join(folder.path, "backup.balsa");
  await withCluster({ size: 1 }, async (cluster) => {
    const { client, post } = connect(cluster);
    const { worker } = await addEveryKind(client, post, { ttl: "10s" });
    expect((await balsa(cluster.nodes, ["backup", file])).code).toBe(0);
    await worker.close({ timeoutMs: 0 });
  });
  await withCluster({ size: 1, flags: ["--restore", file] }, async (cluster) => {
    const { client } = connect(cluster);
    const runs = {};
    const worker = await client.queue("mail").work(
      ({ attempt, id, value }) => {
        runs[id] = [value, attempt];
      },
      { backoffMs: 1, onEvent: () => {} },
    );
    await until(() => Object.keys(runs).length === 3, { intervalMs: 50 });
    await worker.close();
    expect(runs).toEqual({ ready: ["ready", 1], running: ["running", 2], http: ["http", 2] });
    await expectRestingKinds(client);
    expect(await client.count("mail/workers/")).toBe(0);
  });
});
