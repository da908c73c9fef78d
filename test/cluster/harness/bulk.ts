/** Bulk writes and full reads of a cluster's data. */
import { expect } from "bun:test";
import { EVENT_MS_MAX } from "../../support/timeouts";
import { ApiClient, type KeyBody, type ListBody } from "./api-client";
import type { Cluster } from "./cluster";
import { eventually } from "./deadline";
import type { NodeProcess } from "./node-process";

export interface BulkOptions {
  /** Number of writes, distributed round-robin over the keys. */
  readonly writes: number;
  readonly keys: number;
  /** Values are random, so that compression does not distort disk usage. */
  readonly valueBytes: number;
  /** Defaults to all running nodes. */
  readonly nodes?: readonly NodeProcess[];
}

const CLIENTS = 48;
const LIST_LIMIT = 1_000;

export const bulkKey = (at: number) => `bulk/${String(at).padStart(7, "0")}`;

/** Retries until the put succeeds, which is safe because it is idempotent. */
async function putWithRetry(client: ApiClient, key: string, bytes: Uint8Array): Promise<void> {
  await eventually(`a write of ${key}`, EVENT_MS_MAX, async () => {
    const reply = await client.put(key, bytes);
    if (!reply.ok) throw new Error(`node at ${client.port}: ${reply.code} ${reply.detail}`);
    return true;
  });
}

/** Performs `writes` writes. Throws if one of them keeps failing. */
export async function writeBulk(cluster: Cluster, options: BulkOptions): Promise<void> {
  const { keys, nodes = cluster.running, valueBytes, writes } = options;
  let begun = 0;
  const live = async () => {
    const client = new ApiClient(cluster.inTurn(nodes).apiPort);
    while (begun < writes) {
      const value = crypto.getRandomValues(new Uint8Array(valueBytes));
      await putWithRetry(client, bulkKey(begun++ % keys), value);
    }
    client.close();
  };
  await Promise.all(Array.from({ length: Math.min(CLIENTS, writes) }, live));
}

/** Passes each page of a node's local state to `take`. Call it only while no writes run. */
async function readAll(cluster: Cluster, node: NodeProcess, take: (page: ListBody) => void) {
  await cluster.withClient(node, async (client) => {
    for (let cursor: string | null = ""; cursor !== null;) {
      const from = cursor === "" ? "" : `&cursor=${encodeURIComponent(cursor)}`;
      const reply = await client.list(`consistency=stale&limit=${LIST_LIMIT}${from}`);
      if (!reply.ok) throw new Error(`node ${node.id}: ${reply.code} ${reply.detail}`);
      take(reply.body);
      cursor = reply.body.next_cursor;
    }
  });
}

/** Returns every key of `node` with its revisions. */
export async function collectItems(
  cluster: Cluster,
  node: NodeProcess,
): Promise<readonly KeyBody[]> {
  const items: KeyBody[] = [];
  await readAll(cluster, node, (page) => items.push(...page.items));
  return items;
}

/** Returns a digest of a node's keys, values and revisions. */
export async function digestOf(cluster: Cluster, node: NodeProcess) {
  const hash = new Bun.CryptoHasher("sha256");
  let keys = 0;
  let revision = 0;
  await readAll(cluster, node, (page) => {
    // A remaining TTL depends on the moment of the read. The state hash covers the expiry times.
    const items = page.items.map((item) => ({ ...item, expires_in_ms: "expires_in_ms" in item }));
    hash.update(JSON.stringify(items));
    keys += page.items.length;
    revision = page.revision;
  });
  return { keys, revision, digest: hash.digest("hex") };
}

/** Returns the contents of the running nodes. Throws if they differ. */
export async function sameContents(cluster: Cluster) {
  const [first, ...others] = await Promise.all(
    cluster.running.map((node) => digestOf(cluster, node)),
  );
  if (!first) throw new Error("no node is running");
  for (const other of others) expect(other).toEqual(first);
  return first;
}
