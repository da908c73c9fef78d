/**
 * Restoring one backup twice with the same commands gives clusters that clients can distinguish.
 */
import { expect, test } from "bun:test";
import { join } from "node:path";
import { Cluster } from "../harness/cluster";
import { eventually } from "../harness/deadline";
import { foundedWith } from "../harness/founding-data";
import { membershipRequest, peerAddressOf } from "../harness/members";

const WAIT_MS = 30_000;

const send = (node, path, init = {}) => fetch(`http://127.0.0.1:${node.apiPort}${path}`, init);
const post = (node, path, body, headers = {}) =>
  send(node, path, { method: "POST", body: JSON.stringify(body), headers });

/** The id that a node names in its first successful linearizable read. */
const idOf = (node) =>
  eventually(`a read on node ${node.id}`, WAIT_MS, async () => {
    const response = await send(node, "/v1/kv?limit=1");
    return response.ok ? `${response.headers.get("x-balsa-cluster")}` : null;
  });

/** Uses a cluster through a follower, and returns what a client would keep. */
async function use(cluster) {
  const ids = new Set(await Promise.all(cluster.running.map(idOf)));
  expect(ids.size).toBe(1);
  const leader = await cluster.leader();
  const node = cluster.running.find((one) => one !== leader);
  const { revision } = await (await post(node, "/set", { key: "a", value: 1 })).json();
  await post(node, "/set", { key: "a", value: 2 });
  expect(await (await send(node, `/v1/kv/a?revision=${revision}`)).json()).toMatchObject({
    value: 1,
  });
  const { lease, token } = await (await post(node, "/v1/locks/job", { ttl: "60s" })).json();
  const [id] = ids;
  expect((await cluster.status(node)).cluster_id).toBe(id);
  return { id, lease, revision, token };
}

test("each restore has its own cluster id, revisions, fencing tokens and lease ids", async () => {
  const cluster = new Cluster(foundedWith({ keys: 10, valueBytes: 10 }));
  try {
    cluster.start();
    const first = await use(cluster);
    for (const node of cluster.nodes) await node.kill();

    // Only a majority of the founders starts the second restore.
    const restoreAgain = (id) =>
      cluster.restarted(cluster.node(id), { dataDirectory: join(cluster.folder, `${id}-again`) });
    const [node] = [2, 3].map(restoreAgain);
    const second = await use(cluster);
    expect(second.id).not.toBe(first.id);
    expect(second.revision).toBeGreaterThan(first.token);
    expect(second.token).toBeGreaterThan(first.token);
    expect(second.lease).not.toBe(first.lease);
    const oldTag = { "if-match": `"${first.revision + 1}"` };
    expect((await post(node, "/set", { key: "a", value: 3 }, oldTag)).status).toBe(412);
    const resume = { headers: { "last-event-id": `${first.revision}` } };
    expect((await send(node, "/v1/watch?prefix=a", resume)).status).toBe(410);

    // A founder with the data of the first restore is refused; restored again, it is admitted.
    const stale = cluster.node(1);
    stale.start();
    await eventually("the refusal", WAIT_MS, () => stale.log().includes(second.id) || null);
    await stale.kill();
    expect(await idOf(restoreAgain(1))).toBe(second.id);

    const newcomer = cluster.newcomer(4);
    newcomer.start();
    const added = await membershipRequest(cluster, node, "POST", "members?wait=true", {
      body: { id: 4, peer_address: peerAddressOf(newcomer) },
      timeoutMs: WAIT_MS,
    });
    expect(added.status).toBe(200);
    cluster.admit(newcomer);

    for (const one of cluster.nodes) await one.kill();
    cluster.start();
    expect(new Set(await Promise.all(cluster.nodes.map(idOf)))).toEqual(new Set([second.id]));
  } catch (error) {
    cluster.showLogs();
    throw error;
  } finally {
    await cluster.dispose();
  }
});
