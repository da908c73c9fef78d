/**
 * Data directories and a backup from the first release must open with all their contents. The test
 * reads them over HTTP, so it does not depend on the store's internals.
 */
import { afterAll, expect, test } from "bun:test";
import { readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { InspectAnswer } from "../../src/client";
import { ApiClient, type KeyBody } from "../cluster/harness/api-client";
import { Cluster } from "../cluster/harness/cluster";
import { balsa } from "../cluster/harness/command";
import { eventually } from "../cluster/harness/deadline";
import { lead, membersBy } from "../cluster/harness/members";
import { NodeProcess } from "../cluster/harness/node-process";
import { freePort } from "../cluster/harness/ports";
import { EVENT_MS_MAX } from "../support/timeouts";
import { BACKUPS } from "./backups";
import { unpack } from "./releases";

interface Expected {
  readonly revision: number;
  readonly items: readonly KeyBody[];
  /** The expected responses to retries with the same idempotency key. `status` marks an error. */
  readonly answers: readonly {
    readonly key: string;
    readonly idempotencyKey: string;
    readonly ifNoneMatch?: true;
    readonly answer?: object;
    readonly status?: number;
  }[];
}

const CLUSTER_ID = "fa3b51f25f5ca61efb709de565d8a308";
const FOUNDERS = [1, 2, 3].map((id) => ({ id, peer_address: `127.0.0.1:${24_400 + id}` }));
const LAST_INDEX = 798;
/** The index of the last leader's first entry. All earlier entries have term 1. */
const LAST_TERM = 2;
/** The candidate that every node voted for in that term. */
const LAST_LEADER = 1;
/** The minimum distance between the backup's revision and those of the restored cluster. */
const RESTORED_STEP = 1_000_000_000;
/** The value of the write whose condition failed. */
const LOST_RACE_VALUE = "x";
/** The log as one `index command` line per entry. It is the same on every node. */
const COMMANDS_SHA256 = "3341a9b147763bffc762884b287ccdab7c2b1d5b39770c7524c6b3a37116772f";
/** Small, so that lists have several pages. */
const PAGE_ITEMS = 50;

const unpacked = await unpack<Expected>("30e57bf");
const { expected, folder } = unpacked;
afterAll(() => unpacked[Symbol.dispose]());

/** Runs `body` with a ready node, and prints the node's log on failure. */
async function withNode(
  options: { readonly id: number; readonly data: string; readonly flags: readonly string[] },
  body: (client: ApiClient, node: NodeProcess) => Promise<void>,
): Promise<void> {
  const { data, flags, id } = options;
  const [apiPort, peerPort] = [freePort(), freePort()];
  const logFile = `${data}.log`;
  const places = { apiPort, peerPort, dataDirectory: data, logFile };
  const node = new NodeProcess({ id, founders: null, flags, wrapper: [], ...places });
  const client = new ApiClient(apiPort);
  try {
    node.start();
    await eventually("the node to be ready", EVENT_MS_MAX, async () =>
      (await client.isReady()).ok ? true : null,
    );
    await body(client, node);
    expect(await node.stop()).toBe(0);
  } catch (error) {
    console.error(node.logTail());
    throw error;
  } finally {
    client.close();
    await node.kill();
  }
}

/**
 * Turns a copied data directory into a single-node cluster, because its peers' ports may be in use.
 */
async function recovered(data: string): Promise<readonly string[]> {
  const peer = ["--peer", `127.0.0.1:${freePort()}`];
  const { code, err, out } = await balsa([], ["recover", "--data", data, ...peer, "--yes"]);
  expect({ code, err }).toEqual({ code: 0, err: "" });
  expect(out).toContain(CLUSTER_ID);
  return peer;
}

async function collectItems(client: ApiClient): Promise<readonly KeyBody[]> {
  const items: KeyBody[] = [];
  let cursor: string | null = "";
  while (cursor !== null) {
    const reply = await client.list(`limit=${PAGE_ITEMS}${cursor && `&cursor=${cursor}`}`);
    if (!reply.ok) throw new Error(`the list failed: ${reply.detail}`);
    items.push(...reply.body.items);
    cursor = reply.body.next_cursor;
  }
  return items;
}

/** Checks the log as a client reads it, up to the last entry that the earlier version wrote. */
async function expectWholeLog(client: ApiClient): Promise<void> {
  const reply = await client.log(`from=1&limit=${LAST_INDEX}`);
  if (!reply.ok) throw new Error(`the log cannot be read: ${reply.detail}`);
  const log = reply.body.items;
  expect(log.map(({ index }) => index)).toEqual(log.map((_, at) => at + 1));
  expect(log).toHaveLength(LAST_INDEX);
  expect(log.at(-1)).toMatchObject({ term: LAST_TERM, command: "NOOP" });
  const commands = log.map(({ command, index }) => `${index} ${command}\n`).join("");
  expect(Bun.SHA256.hash(commands, "hex")).toBe(COMMANDS_SHA256);
}

async function expectAnswersAgain(client: ApiClient): Promise<void> {
  for (const { answer, idempotencyKey, ifNoneMatch = false, key, status } of expected.answers) {
    const value = ifNoneMatch ? LOST_RACE_VALUE : true;
    const reply = await client.set(key, value, { idempotencyKey, ifNoneMatch });
    if (answer) expect(reply).toMatchObject({ ok: true, body: answer });
    else expect(reply).toMatchObject({ ok: false, status, outcome: "not_applied" });
  }
}

/** Runs `body` with the cluster moved to free local addresses. It starts no node. */
async function withReleasedCluster(body: (cluster: Cluster) => Promise<void>): Promise<void> {
  const dataDirectory = (id: number) => join(folder, "d", `${id}`);
  const cluster = new Cluster({ flags: ["--cluster-token", "fixture"], dataDirectory });
  try {
    await body(cluster);
  } catch (error) {
    cluster.showLogs();
    throw error;
  } finally {
    await cluster.dispose();
  }
}

/** Returns a node's Raft state as soon as the node responds. */
const raftOf = ({ apiPort, id }: NodeProcess) =>
  eventually(`node ${id} to answer`, EVENT_MS_MAX, async () => {
    const answer = await fetch(`http://127.0.0.1:${apiPort}/v1/inspect`);
    const { machines }: InspectAnswer = await answer.json();
    return machines.find(({ machine }) => machine === "raft")?.context ?? null;
  });

test("each node recovers its log, term and vote", async () => {
  const expectMemory = (id: number) =>
    withReleasedCluster(async (cluster) => {
      cluster.node(id).start();
      expect(await raftOf(cluster.node(id))).toMatchObject({
        term: LAST_TERM,
        voted_for: LAST_LEADER,
        last_log_index: LAST_INDEX,
        last_log_term: LAST_TERM,
        voters: [1, 2, 3],
      });
    });
  await Promise.all([1, 2, 3].map(expectMemory));
});

test("the nodes form a cluster, and each can lead with all keys and cached results", () =>
  withReleasedCluster(async (cluster) => {
    cluster.start();
    for (const node of cluster.nodes) {
      await lead(cluster, node);
      await cluster.withClient(node, async (client) => {
        expect(await collectItems(client)).toEqual([...expected.items]);
        await expectAnswersAgain(client);
        await expectWholeLog(client);
      });
      expect(await membersBy(cluster, node)).toMatchObject({
        cluster_id: CLUSTER_ID,
        founders: FOUNDERS,
        members: [1, 2, 3].map((id) => ({ id, state: "voter", healthy: true })),
        removed: [],
      });
    }
    const next = await cluster.withClient(cluster.inTurn(), (client) => client.set("next", 1));
    expect(next).toMatchObject({ body: { revision: expected.revision + 1 } });
  }));

test("replaying the whole log gives the same state as starting from a snapshot", async () => {
  using copy = await unpack("30e57bf");
  const directory = join(copy.folder, "d", "1");
  for (const name of readdirSync(directory)) {
    if (name.startsWith("snapshot-")) rmSync(join(directory, name));
  }
  const flags = await recovered(directory);
  await withNode({ id: 1, data: directory, flags }, async (client) => {
    expect(await collectItems(client)).toEqual([...expected.items]);
    await expectAnswersAgain(client);
  });
});

test.each(BACKUPS)("%s restores every key at its revision", async (_, find) => {
  using copy = await unpack("30e57bf");
  const cluster = ["--cluster", `1=127.0.0.1:${freePort()}`];
  const flags = [...cluster, "--restore", await find(copy.folder)];
  await withNode({ id: 1, data: join(copy.folder, "restored"), flags }, async (client) => {
    expect(await collectItems(client)).toEqual([...expected.items]);
    const next = await client.set("next", 1);
    expect(next.ok && next.body.revision).toBeGreaterThan(expected.revision + RESTORED_STEP);
  });
});
