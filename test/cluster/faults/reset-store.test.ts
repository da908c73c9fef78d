/** A store that is deleted and founded again has a new cluster ID, and running clients follow. */
import { expect, test } from "bun:test";
import { rmSync } from "node:fs";
import { createClient } from "../../../src/client";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { withCluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { DevFolder } from "../harness/dev-folder";
import { grow } from "../harness/members";

const until = (what: string, isTrue: () => unknown) =>
  eventually(what, EVENT_MS_MAX, async () => ((await isTrue()) ? true : null));
const aborted = (signal) => new Promise((resolve) => signal.addEventListener("abort", resolve));

/** Runs every kind of background work across `reset`. */
async function expectRecovery(endpoints: string[], reset: () => Promise<unknown>) {
  const client = createClient({ endpoints, onEvent: () => {} });
  // The client opens a session, whose keys the new store does not know.
  for (let count = 0; count < 20; count++) await client.set("flags/theme", "light");
  const oldId = client.clusterId;
  await using flags = await client.mirror("flags/");
  const watched = client.watch({ key: "a" }).next();
  const watchError = watched.catch(({ code }) => code);
  const lease = await client.lease();
  const registration = await client.register("web/1", "up");
  const jobs: unknown[] = [];
  await using _ = await client.queue("q").work(({ value }) => void jobs.push(value));
  const held = client.lock("l", (_token, signal) => aborted(signal)).catch(({ code }) => code);
  await until("the lock", async () => (await client.count("l/")) > 0);

  await reset();
  const fresh = createClient({ endpoints });
  await fresh.set("flags/theme", "dark");
  await fresh.queue("q").add("new");
  expect(fresh.clusterId).not.toBe(oldId);
  await until("the mirror", () => flags.get("theme") === "dark");
  await until("the worker", () => jobs.includes("new"));
  await until("the registration", () => fresh.get("web/1"));
  await until("the loss of the lease", () => lease.signal.aborted);
  expect(await held).toBe("lease_not_found");
  expect(await watchError).toBe("wrong_cluster");
  await client.set("later", 1);
  expect(client.clusterId).toBe(fresh.clusterId);
  await registration.end();
}

test("a client follows the reset of a single node, whose ID outlasts a restart", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const node = cluster.node(1);
    const restart = async (whileStopped = () => {}) => {
      await node.stop();
      whileStopped();
      node.start();
      await cluster.writable([node]);
      return (await cluster.status(node)).cluster_id;
    };
    expect((await cluster.status(node)).cluster_id).toBe(await restart());
    const wipe = () => rmSync(node.options.dataDirectory, { recursive: true });
    await expectRecovery([`127.0.0.1:${node.apiPort}`], () => restart(wipe));
  }));

test("a client follows the reset of balsa dev", async () => {
  await using folder = new DevFolder();
  const start = () => folder.start(`src/balsa.sh dev --port ${folder.port}`);
  const first = start();
  await first.prints(/ready in/);
  const endpoints = [1, 2, 3].map((id) => folder.address(id));
  await expectRecovery(endpoints, async () => {
    await first.signalGroup("SIGINT");
    await folder.run("rm -r data/1 data/2 data/3");
    await start().prints(/ready in/);
  });
});

test("a single node that has grown into a cluster stops if it has lost its disk", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const first = cluster.node(1);
    for (const id of [2, 3]) await grow(cluster, cluster.newcomer(id), first);
    await first.kill();
    rmSync(first.options.dataDirectory, { recursive: true });
    first.start();
    expect(await first.exitCode(EVENT_MS_MAX)).not.toBe(0);
    expect(first.log()).toContain("recorded another disk for node 1");
  }));

test("a forgotten member of the old cluster does not stop a new store that has data", () =>
  withCluster({ size: 1 }, async (cluster) => {
    const [first, forgotten] = [cluster.node(1), cluster.newcomer(2)];
    await grow(cluster, forgotten, first);
    await Promise.all([first.kill(), forgotten.kill()]);
    rmSync(first.options.dataDirectory, { recursive: true });
    first.start();
    const client = createClient({ endpoints: [`127.0.0.1:${first.apiPort}`] });
    await cluster.writable([first]);
    await client.set("kept", 1);
    forgotten.start();
    await until("the report", () => first.log().includes("rival cluster: node-2"));
    expect((await client.get("kept"))?.value).toBe(1);
  }));
